package stompserver_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/auth"
	"baton/node/broker/brokertest"
	"baton/node/broker/destination"
)

var allDestinations = []string{"/queue/>", "/topic/>"}

func withLikeActiveMQ(like bool) func(*config) {
	return func(c *config) { c.LikeActiveMQ = like }
}

// withoutLogins configures the users file that the import writes for a broker without authentication.
func withoutLogins(t *testing.T) func(*config) {
	text, err := auth.Format([]auth.Entry{{
		Name:           "anonymous",
		Anonymous:      true,
		AcceptAnyLogin: true,
		Send:           allDestinations,
		Receive:        allDestinations,
	}})
	require.NoError(t, err)
	path := filepath.Join(t.TempDir(), "users.yaml")
	require.NoError(t, os.WriteFile(path, text, 0o600))
	users, err := auth.Open(path, nil)
	require.NoError(t, err)
	return func(c *config) { c.Users = users }
}

// openRequest sends a request, and returns its temporary reply address as the responder receives it.
func openRequest(requester, responder *client) string {
	requester.listen("replies", "/temp-queue/replies")
	responder.listen("requests", "/queue/requests")
	requester.post("/queue/requests", "request", "reply-to:/temp-queue/replies")
	return responder.wantBodies("request")[0].Get("reply-to")
}

func TestDelayedReplyWithoutLogins(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := startServer(t, brokertest.NewLog(), withoutLogins(t))
		requester := dial(t, address, "1.2")
		responder := dial(t, address, "1.2")
		responder.post(openRequest(requester, responder), "reply", "AMQ_SCHEDULED_DELAY:1")
		requester.wantBodies("reply")
	})
}

func TestDelayedReplyRequiresFullAccess(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const management = "/topic/ActiveMQ.Scheduler.Management"
		u := newUsers(t,
			auth.Entry{Name: "root", Send: allDestinations, Receive: allDestinations},
			auth.Entry{Name: "limited", Send: []string{management}, Receive: []string{"/queue/requests"}})
		log := brokertest.NewLog()
		_, address := startServer(t, log, u.serve)
		requester := dial(t, address, "1.2", u.login("root")...)
		responder := dial(t, address, "1.2", u.login("root")...)
		limited := dial(t, address, "1.2", u.login("limited")...)
		replyTo := openRequest(requester, responder)

		limited.frame("SEND", "destination:"+replyTo, "AMQ_SCHEDULED_DELAY:3600000", "receipt:r")
		limited.wantError("temporary destination")
		responder.post(replyTo, "private", "AMQ_SCHEDULED_DELAY:3600000")

		limited.listen("list", "/temp-queue/list")
		limited.frame("SEND", "destination:"+management, "AMQ_SCHEDULER_ACTION:BROWSE", "reply-to:/temp-queue/list")
		limited.frame("SEND", "destination:/temp-queue/list")
		limited.wantBodies("")
		limited.post(management, "", "AMQ_SCHEDULER_ACTION:REMOVEALL")
		require.Equal(t, 1, log.Depth(destination.Schedule))
		responder.post(management, "", "AMQ_SCHEDULER_ACTION:REMOVEALL")
		require.Zero(t, log.Depth(destination.Schedule))
	})
}

func TestReplyAddressIsNotCheckedWithoutLogins(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := startServer(t, brokertest.NewLog(), withoutLogins(t), withLikeActiveMQ(true))
		requester := dial(t, address, "1.2")
		responder := dial(t, address, "1.2")
		responder.listen("1", "/queue/requests")
		for _, replyTo := range []string{"queue://replies", "a,,b", "a.>.b"} {
			requester.post("/queue/requests", "request", "reply-to:"+replyTo)
			require.Equal(t, replyTo, responder.wantBodies("request")[0].Get("reply-to"))
		}
	})
}

func TestTemporaryQueueOfAnotherConnection(t *testing.T) {
	memnet.Run(t, "without logins", func(t *testing.T) {
		_, address := startServer(t, brokertest.NewLog(), withoutLogins(t), withLikeActiveMQ(true))
		owner := dial(t, address, "1.2")
		other := dial(t, address, "1.2")
		other.listen("requests", "/queue/requests")
		owner.post("/queue/requests", "request", "reply-to:/temp-queue/replies")
		replyTo := other.wantBodies("request")[0].Get("reply-to")
		other.listen("replies", replyTo, "ack:client")
		owner.post(replyTo, "reply")
		other.wantBodies("reply")

		owner.frame("DISCONNECT", "receipt:d")
		owner.wantReceipt("d")
		other.frame("UNSUBSCRIBE", "id:replies", "receipt:u")
		other.wantReceipt("u")
	})
	memnet.Run(t, "with logins", func(t *testing.T) {
		u := newUsers(t, auth.Entry{Name: "root", Send: allDestinations, Receive: allDestinations})
		_, address := startServer(t, brokertest.NewLog(), u.serve, withLikeActiveMQ(true))
		owner := dial(t, address, "1.2", u.login("root")...)
		other := dial(t, address, "1.2", u.login("root")...)
		other.frame("SUBSCRIBE", "id:1", "destination:"+openRequest(owner, other))
		other.wantError("only the connection that created")
	})
}

func TestShovelKeepsUserIDOnlyWithoutLogins(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		u := newUsers(t, auth.Entry{Name: "root", Send: allDestinations, Receive: allDestinations})
		for want, users := range map[string]func(*config){"ann": withoutLogins(t), "": u.serve} {
			_, address := startServer(t, brokertest.NewLog(), users)
			c := dial(t, address, "1.2", u.login("root", "baton-shovel:true")...)
			c.post("/queue/q", "copy", "JMSXUserID:ann")
			c.listen("1", "/queue/q")
			require.Equal(t, want, c.wantBodies("copy")[0].Get("JMSXUserID"))
		}
	})
}
