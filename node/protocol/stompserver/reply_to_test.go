package stompserver_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/auth"
	"baton/node/broker/brokertest"
)

// A responder may parse a reply address in another way than the broker does for the requester.
func TestReplyAddressIsAuthorizedInEverySpelling(t *testing.T) {
	u := newUsers(t, auth.Entry{Name: "shop", Send: []string{"/queue/requests", "/queue/*.replies"}})
	denied := []string{
		"payroll,",
		"payroll?a=b",
		"/queue/payroll,",
		"/queue/payroll?a=b",
		" /queue/payroll,",
		"requests,payroll,",
		"/queue/requests,,/queue/payroll",
		"/queue/requests,/payroll",
		"/payroll",
		`payroll\n`,
		`/queue/pay\nroll`,
		"/remote-temp-queue/queue://payroll",
		"/remote-temp-queue/ topic://payroll",
		"/remote-temp-topic/a,/remote-temp-topic/queue://payroll",
		"/queue/topic://a.replies",
		"\u00a0/topic/a.replies",
	}
	allowed := []string{"", "requests", "requests,", "/queue/a.replies?a=b", "/queue/requests, /queue/a.replies"}
	for _, like := range []bool{false, true} {
		for _, shovel := range []bool{false, true} {
			memnet.Run(t, fmt.Sprintf("like=%t,shovel=%t", like, shovel), func(t *testing.T) {
				log := brokertest.NewLog()
				_, address := startServer(t, log, u.serve, withLikeActiveMQ(like))
				c := dial(t, address, "1.2", u.login("shop", fmt.Sprintf("baton-shovel:%t", shovel))...)
				request := func(replyTo string) string {
					c.send("requests", "request", "reply-to:"+replyTo, "receipt:r")
					f, err := c.Next()
					require.NoError(t, err)
					return f.Command
				}
				for _, replyTo := range denied {
					require.Equal(t, "ERROR", request(replyTo), "%q", replyTo)
				}
				for _, replyTo := range allowed {
					require.Equal(t, "RECEIPT", request(replyTo), "%q", replyTo)
				}
			})
		}
	}
}

// An alias that reached the responder would name one of the responder's own temporary destinations.
func TestEveryAliasInReplyAddressIsResolved(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := startServer(t, brokertest.NewLog())
		requester := dial(t, address, "1.2")
		responder := dial(t, address, "1.2")
		responder.listen("1", "/queue/requests")
		for _, replyTo := range []string{"/temp-queue/r,/queue/copy", "/temp-queue/r,", "/temp-topic/r?a=b"} {
			requester.post("/queue/requests", "request", "reply-to:"+replyTo)
			require.Regexp(t, "^/remote-temp-", responder.wantBodies("request")[0].Get("reply-to"))
		}
	})
}

// STOMP 1.0 cannot escape a colon, and many libraries trim the names of headers.
func TestHeaderNameCannotImitateReservedHeader(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := startServer(t, brokertest.NewLog())
		producer := dial(t, address, "1.2")
		for _, version := range []string{"1.0", "1.2"} {
			consumer := dial(t, address, version)
			consumer.listen("1", "/queue/"+version)
			for _, name := range []string{"reply-to", "original-destination", "JMSXUserID"} {
				forged := []string{name + `\c/queue/payroll?:x`, name + " :/queue/payroll", `\n` + name + ":/queue/payroll"}
				producer.post("/queue/"+version, "request", forged...)
				for _, h := range consumer.wantBodies("request")[0].Headers {
					require.NotEqual(t, name, strings.TrimSpace(h.Name), version)
				}
			}
		}
	})
}

// A retry can return a dead letter to a wildcard queue that is created after the send.
func TestOriginalDestinationIsAuthorizedBeforeItExists(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		u := newUsers(t, auth.Entry{Name: "u", Send: []string{"/queue/DLQ"}})
		_, address := startServer(t, brokertest.NewLog(), u.serve)
		c := dial(t, address, "1.2", u.login("u", "baton-shovel:true")...)
		c.send("DLQ", "letter", "original-destination:/queue/payroll.*", "receipt:r")
		c.wantError("cannot keep the original destination")
	})
}
