package stompserver_test

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/cmd/batontest/memnet"
	"baton/node/adminapi"
	"baton/node/auth"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/destination"
)

// users is a users file in which all users have the same password.
type users struct {
	t              testing.TB
	path, passcode string
	kept           string
	gate           *auth.Authenticator
	log            strings.Builder
}

func newUsers(t testing.TB, list ...auth.Entry) *users {
	u := &users{t: t, path: filepath.Join(t.TempDir(), "users.yaml")}
	u.passcode, u.kept = auth.NewPasscode()
	u.write(list...)
	var err error
	u.gate, err = auth.Open(u.path, slog.New(slog.NewTextHandler(&u.log, nil)))
	require.NoError(t, err)
	return u
}

func (u *users) write(list ...auth.Entry) {
	text := []byte{}
	for _, e := range list {
		e.Passcode = u.kept
		var err error
		text, err = auth.Add(text, e)
		require.NoError(u.t, err)
	}
	require.NoError(u.t, os.WriteFile(u.path, text, 0o600))
}

func (u *users) serve(c *config) { c.Users = u.gate }

func (u *users) login(name string, more ...string) []string {
	return append([]string{"login:" + name, "passcode:" + u.passcode}, more...)
}

// Permissions are checked for every way of naming a destination.
func TestAuthorization(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		everything := []string{"/queue/>", "/topic/>"}
		u := newUsers(t, auth.Entry{Name: "root", Send: everything, Receive: everything},
			auth.Entry{
				Name:    "u",
				Send:    []string{"/queue/out.>", "/topic/VirtualTopic.ok", "/topic/ActiveMQ.Scheduler.Management"},
				Receive: []string{"/queue/in.*", "/topic/t.>"},
			})
		log := brokertest.NewLog()
		_, address := startServer(t, log, u.serve)
		root := dial(t, address, "1.2", u.login("root", "client-id:root")...)
		root.frame("SUBSCRIBE", "id:t", "destination:/temp-queue/mine", "receipt:s")
		root.wantReceipt("s")
		root.frame("SEND", "destination:/queue/names", "reply-to:/temp-queue/mine", "receipt:s")
		root.wantReceipt("s")
		reader := dial(t, address, "1.2", u.login("root")...) // the owning connection sees its alias
		reader.frame("SUBSCRIBE", "id:1", "destination:/queue/names")
		temporary := reader.want("MESSAGE").Get("reply-to")
		root.frame("SUBSCRIBE", "id:d", "destination:/topic/t.durable", "durable-subscription-name:d", "receipt:s")
		root.wantReceipt("s")

		c := dial(t, address, "1.2", u.login("u", "client-id:root")...) // client IDs are scoped to the user
		const send, receive = "u may not send to ", "u may not receive from "
		for i, x := range []struct {
			frame string // command and headers, with semicolons between them
			want  string // part of the ERROR, "" for a RECEIPT
		}{
			{"SEND;destination:/queue/out", ""},
			{"SEND;destination:out.a.b", ""},
			{"SEND;destination:/queue/secret", send + "/queue/secret"},
			{"SEND;destination:secret", send + "/queue/secret"},
			{"SEND;destination: /queue/secret ", send + "/queue/secret"},
			{"SEND;destination:/topic/out", send + "/topic/out"},
			{"SEND;destination:/queue/in.a", send + "/queue/in.a"},
			{"SEND;destination:/queue/DLQ", send + "/queue/DLQ"},
			{"SEND;destination:/queue/out,/queue/secret", send + "/queue/secret"},
			{"SEND;destination:/temp-queue/x,/queue/secret", send + "/queue/secret"},
			{"SEND;destination:" + temporary + ",/queue/secret", send + "/queue/secret"},
			{"SEND;destination:/queue/out.*", "wildcards"},
			{"SEND;destination:/queue/>", send + "/queue/>"},
			{"SEND;destination:/topic/VirtualTopic.ok", ""},
			{"SEND;destination:/queue/Consumer.a.VirtualTopic.ok", send + "/queue/Consumer.a.VirtualTopic.ok"},
			{"SEND;destination:/temp-queue/own", ""},
			{"SEND;destination:" + temporary, ""},
			{"SEND;destination:/queue/secret;persistent:false", send + "/queue/secret"},
			{"SEND;destination:/queue/secret;AMQ_SCHEDULED_DELAY:1000", send + "/queue/secret"},
			{"SEND;destination:/queue/out,/topic/secret;AMQ_SCHEDULED_CRON:* * * * *", send + "/topic/secret"},
			{"SEND;destination:/queue/out;reply-to:/queue/secret", receive + "/queue/secret"},
			{"SEND;destination:/queue/out;reply-to:/temp-queue/own,/queue/secret", receive + "/queue/secret"},
			{"SEND;destination:/queue/out;reply-to:/queue/in.a", ""},
			{"SEND;destination:/queue/out;reply-to:/queue/out", ""},
			{"SEND;destination:/queue/out;reply-to:/temp-queue/own", ""},
			{"SEND;destination:/queue/out;reply-to:" + temporary, ""},
			// There are no scheduled messages to list.
			{"SEND;destination:/topic/ActiveMQ.Scheduler.Management;AMQ_SCHEDULER_ACTION:BROWSE;reply-to:/queue/secret", ""},
			{"SEND;destination:/queue/secret;destination:/queue/out", send + "/queue/secret"},
			{"SEND;destination:/queue/out.first;destination:/queue/secret", ""}, // the first destination header is used
			{"SEND;destination:/queue/out.first;reply-to:/queue/out;reply-to:/queue/secret", ""},
			{"SEND;destination:/remote-temp-queue/secret", ""},
			{"SEND;destination:/queue/out?a=b", "options after a question mark"},
			{"SEND;destination:queue://secret", send + "/queue/queue://secret"},
			{"BEGIN;transaction:t", ""},
			{"SEND;destination:/queue/out.transacted;transaction:t", ""},
			{"SEND;destination:/queue/secret;transaction:t", send + "/queue/secret"},
			{"COMMIT;transaction:t", "rolled back: permission denied: user " + send + "/queue/secret"},

			{"SUBSCRIBE;destination:/queue/in.a", ""},
			{"SUBSCRIBE;destination:/queue/in.*", ""},
			{"SUBSCRIBE;destination:/queue/in.a,/temp-queue/own", ""},
			{"SUBSCRIBE;destination:/topic/t.>", ""},
			{"SUBSCRIBE;destination:/queue/in.>", receive + "/queue/in.>"},
			{"SUBSCRIBE;destination:/queue/in", receive + "/queue/in"},
			{"SUBSCRIBE;destination:/queue/*.a", receive + "/queue/*.a"},
			{"SUBSCRIBE;destination:/queue/>", receive + "/queue/>"},
			{"SUBSCRIBE;destination:/topic/>", receive + "/topic/>"},
			{"SUBSCRIBE;destination:/topic/*", receive + "/topic/*"},
			{"SUBSCRIBE;destination:/queue/out", receive + "/queue/out"},
			{"SUBSCRIBE;destination:/queue/DLQ", receive + "/queue/DLQ"},
			{"SUBSCRIBE;destination:/queue/in.a,/queue/secret", receive + "/queue/secret"},
			{"SUBSCRIBE;destination:/queue/in.a,/topic/VirtualTopic.ok", receive + "/topic/VirtualTopic.ok"},
			{"SUBSCRIBE;destination:/queue/Consumer.a.VirtualTopic.ok", receive + "/queue/Consumer.a.VirtualTopic.ok"},
			{"SUBSCRIBE;destination:/queue/Consumer.a.>", receive + "/queue/Consumer.a.>"},
			{"SUBSCRIBE;destination:/queue/secret;exclusive:true", receive + "/queue/secret"},
			{"SUBSCRIBE;destination:/queue/in.a,/queue/in.>", receive + "/queue/in.>"},
			{"SUBSCRIBE;destination:/remote-temp-topic/secret", "temporary destination does not exist"},
			{"UNSUBSCRIBE;activemq.subscriptionName:d", "belongs to another user"},
			{"SUBSCRIBE;destination:/queue/secret;selector:a = 'b'", receive + "/queue/secret"},
			{"SUBSCRIBE;destination:/queue/secret;browser:true", receive + "/queue/secret"},
			{"SUBSCRIBE;destination:/topic/secret;activemq.subscriptionName:mine", receive + "/topic/secret"},
			{"SUBSCRIBE;destination:/topic/t.mine;activemq.subscriptionName:mine", ""},
			{"SUBSCRIBE;destination:/topic/t.durable;activemq.subscriptionName:d", "belongs to another user"},
			{"SUBSCRIBE;destination:" + temporary, "only the connection that created a temporary destination"},
			{"SUBSCRIBE;destination:/queue/in.a," + temporary, "only the connection that created a temporary destination"},
		} {
			id := fmt.Sprint(i)
			parts := strings.Split(x.frame, ";")
			if parts[0] == "SUBSCRIBE" {
				parts = append(parts, "id:"+id)
			}
			c.frame(parts[0], append(parts[1:], "receipt:"+id)...)
			f, err := c.Next()
			require.NoError(t, err, x.frame)
			for f.Command == "MESSAGE" { // from subscriptions that were authorized
				f, err = c.Next()
				require.NoError(t, err, x.frame)
			}
			require.Equal(t, id, f.Get("receipt-id"), "%s: %v", x.frame, f.Headers)
			require.Equal(t, x.want == "", f.Command == "RECEIPT", "%s: %v", x.frame, f.Headers)
			require.Contains(t, f.Get("message"), x.want, x.frame)
		}
		require.Contains(t, u.log.String(), `closest_rule="may receive from /queue/in.*"`)

		for _, q := range []string{"secret", "DLQ", "out.transacted", "in.a", "Consumer.a.VirtualTopic.ok", destination.Schedule} {
			require.Zero(t, log.Depth(q), "nothing was done of what was refused: %q", q)
		}
		require.Equal(t, 5, log.Depth("out"))
	})
}

// Client operations other than sending and receiving are audited once each.
func TestAudit(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		all := []string{"/queue/>", "/topic/>"}
		topic := "/topic/ActiveMQ.Scheduler.Management"
		u := newUsers(t, auth.Entry{Name: "u", Send: all, Receive: all})
		log := brokertest.NewLog()
		var changes []string
		_, address := startServer(t, log, u.serve, func(c *config) {
			c.Broker.Close()
			c.Broker = log.Broker(t, func(c *broker.Config) {
				c.OnChange = func(x adminapi.AuditEntry) {
					require.NotEmpty(t, x.Remote)
					n := uint64(0)
					if x.Messages != nil {
						n = *x.Messages
					}
					changes = append(changes, fmt.Sprintf("%s %s %s %d %s", x.User, x.Action, x.Details, n, x.Outcome))
				}
			})
		})
		c := dial(t, address, "1.2", u.login("u", "client-id:c")...)
		for range 2 {
			c.frame("SUBSCRIBE", "id:1", "destination:/topic/t", "activemq.subscriptionName:d", "receipt:r")
			c.wantReceipt("r")
			c.frame("UNSUBSCRIBE", "id:1", "receipt:r")
			c.wantReceipt("r")
		}
		c.frame("UNSUBSCRIBE", "activemq.subscriptionName:d", "id:1", "receipt:r")
		c.wantReceipt("r")
		c.frame("SEND", "destination:/queue/q", "AMQ_SCHEDULED_DELAY:3600000", "receipt:r")
		c.wantReceipt("r")
		c.frame("SEND", "destination:"+topic, "AMQ_SCHEDULER_ACTION:REMOVEALL", "receipt:r")
		c.wantReceipt("r")
		require.Equal(t, []string{"u subscribe c d to /topic/t 0 done", "u unsubscribe c d 0 done", "u unschedule  1 done"}, changes)
	})
}

// A client cannot set the original destination. Otherwise an operator's dead-letter retry would
// move its messages to a queue that it may not send to.
func TestOriginalDestinationCannotBeForged(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := startServer(t, brokertest.NewLog())
		c := dial(t, address, "1.2")
		c.frame("SUBSCRIBE", "id:1", "destination:/queue/q")
		c.frame("SEND", "destination:/queue/q", "original-destination:/queue/secret", "mine:yes")
		f := c.want("MESSAGE")
		require.Equal(t, "yes", f.Get("mine"))
		require.Empty(t, f.Get("original-destination"))
	})
}

// The shovel extension accepts an original queue only from a login that may send to it, and
// reports only the backlog that the login may receive.
func TestShovelExtensionAuthorization(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		all := []string{"/queue/>", "/topic/>"}
		u := newUsers(t, auth.Entry{Name: "root", Send: all}, auth.Entry{
			Name:    "u",
			Send:    []string{"/queue/DLQ", "/queue/orders"},
			Receive: []string{"/queue/>"},
		})
		log := brokertest.NewLog()
		_, address := startServer(t, log, u.serve)
		root := dial(t, address, "1.2", u.login("root")...)
		c := dial(t, address, "1.2", u.login("u", "baton-shovel:true")...)
		c.frame("SEND", "destination:/queue/DLQ", "original-destination:/queue/secret", "receipt:r")
		require.Contains(t, c.want("ERROR").Get("message"), "cannot keep the original destination")
		c.frame("SEND", "destination:/queue/DLQ", "original-destination:/queue/orders", "receipt:r")
		c.wantReceipt("r")

		root.frame("SEND", "destination:/topic/secret", "AMQ_SCHEDULED_DELAY:3600000", "receipt:r")
		root.wantReceipt("r")
		c.frame("SUBSCRIBE", "id:1", "destination:/queue/>", "browser:true", "baton-relay:true")
		require.JSONEq(t, `[{"place":"queue DLQ","messages":1}]`, string(c.want("MESSAGE").Body))
	})
}

// A user sees only the scheduled messages that it may receive. It cannot delete one that also goes
// to other users.
func TestScheduleAuthorization(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		all := []string{"/queue/>", "/topic/>"}
		topic := "/topic/ActiveMQ.Scheduler.Management"
		u := newUsers(t, auth.Entry{Name: "root", Send: all, Receive: all}, auth.Entry{
			Name:    "u",
			Send:    []string{topic},
			Receive: []string{"/queue/mine", "/topic/read"},
		},
			auth.Entry{Name: "nobody", Receive: all})
		log := brokertest.NewLog()
		_, address := startServer(t, log, u.serve)
		root := dial(t, address, "1.2", u.login("root")...)
		c := dial(t, address, "1.2", u.login("u")...)
		for _, to := range []string{"/queue/mine", "/queue/secret", "/queue/mine,/queue/secret", "/topic/mine", "/topic/read"} {
			root.frame("SEND", "destination:"+to, "AMQ_SCHEDULED_DELAY:3600000", "receipt:s")
			root.wantReceipt("s")
		}
		manage := func(c *client, action string, headers ...string) {
			t.Helper()
			c.frame("SEND", append(headers, "destination:"+topic, "AMQ_SCHEDULER_ACTION:"+action, "receipt:"+action)...)
		}
		// browse returns the IDs of the visible scheduled messages by destination. The receipt may
		// arrive first.
		browse := func(c *client) map[string]string {
			t.Helper()
			c.frame("SUBSCRIBE", "id:r", "destination:/temp-queue/r", "receipt:s")
			c.wantReceipt("s")
			manage(c, "BROWSE", "reply-to:/temp-queue/r")
			c.frame("SEND", "destination:/temp-queue/r", "last:yes")
			seen := map[string]string{}
			for {
				f, err := c.Next()
				require.NoError(t, err)
				if f.Get("last") != "" {
					return seen
				}
				if f.Command == "MESSAGE" {
					seen[f.Get("original-destination")] = f.Get("scheduledJobId")
				}
			}
		}
		mine := browse(c)
		require.Len(t, mine, 2)
		require.NotEmpty(t, mine["/queue/mine"])
		require.NotEmpty(t, mine["/topic/read"])
		manage(c, "BROWSE", "reply-to:/queue/secret")
		c.wantError("u may not send to /queue/secret")

		every := browse(root)
		require.Len(t, every, 5)
		for to, id := range every {
			if to != "/queue/mine" {
				manage(c, "REMOVE", "scheduledJobId:"+id)
				c.wantReceipt("REMOVE")
			}
		}
		require.Equal(t, 5, log.Depth(destination.Schedule))
		manage(c, "REMOVEALL")
		c.wantReceipt("REMOVEALL")
		require.Equal(t, 4, log.Depth(destination.Schedule))
		nobody := dial(t, address, "1.2", u.login("nobody")...)
		manage(nobody, "REMOVEALL")
		nobody.wantError("nobody may not send to " + topic)
	})
}

// A durable subscription belongs to the user that created it, even if another user has the same
// client ID.
func TestDurableSubscriptionBelongsToUser(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		topics := []string{"/topic/>"}
		u := newUsers(t, auth.Entry{Name: "a", Receive: topics, Send: topics}, auth.Entry{Name: "b", Receive: topics})
		log := brokertest.NewLog()
		_, address := startServer(t, log, u.serve)
		as := func(login string) *client { return dial(t, address, "1.2", u.login(login, "client-id:c")...) }
		ask := func(c *client, command, want string) {
			t.Helper()
			c.frame(command, "id:1", "destination:/topic/t", "activemq.subscriptionName:d", "receipt:r")
			f, err := c.Next()
			require.NoError(t, err)
			require.Equal(t, "r", f.Get("receipt-id"))
			require.Contains(t, f.Get("message"), want)
			require.Equal(t, want == "", f.Command == "RECEIPT", "%v", f.Headers)
		}
		a := as("a")
		ask(a, "SUBSCRIBE", "")
		a.frame("DISCONNECT", "receipt:d")
		a.wantReceipt("d")
		b := as("b")
		ask(b, "SUBSCRIBE", "belongs to another user")
		ask(b, "UNSUBSCRIBE", "belongs to another user")
		a = as("a") // while b has the same client id
		a.frame("SEND", "destination:/topic/t", "receipt:s")
		a.wantReceipt("s")
		ask(a, "SUBSCRIBE", "")
		a.want("MESSAGE")
		a.frame("DISCONNECT", "receipt:d")
		a.wantReceipt("d")

		// Subscription created without authentication.
		old := brokertest.NewLog()
		_, address = startServer(t, old)
		ask(dial(t, address, "1.2", "client-id:c"), "SUBSCRIBE", "")
		_, address = startServer(t, old, u.serve)
		b = dial(t, address, "1.2", u.login("b", "client-id:c")...)
		ask(b, "SUBSCRIBE", "")
	})
}

// recordRemoval adds the removal of a user to the file, and reloads the file.
func (u *users) recordRemoval(name string) {
	text, err := os.ReadFile(u.path)
	require.NoError(u.t, err)
	text, err = auth.RecordRemoval(text, name, time.Now())
	require.NoError(u.t, err)
	require.NoError(u.t, os.WriteFile(u.path, text, 0o600))
	_, err = u.gate.Reload()
	require.NoError(u.t, err)
}

func TestDurableSubscriptionOfRemovedUserIsTakenOver(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		topics := []string{"/topic/>"}
		app := auth.Entry{Name: "app", Receive: topics}
		others := []auth.Entry{
			{Name: "billing", Receive: topics, Send: topics},
			{Name: "rival", Receive: topics},
			{Name: "narrow", Receive: []string{"/topic/other"}},
		}
		u := newUsers(t, append(others, app)...)
		log := brokertest.NewLog()
		audited := make(chan string, 10)
		var address string
		startLeader := func() {
			_, address = startServer(t, log, u.serve, func(c *config) {
				c.Broker.Close()
				c.Broker = log.Broker(t, func(c *broker.Config) {
					c.OnChange = func(x adminapi.AuditEntry) { audited <- x.User + " " + x.Action + " " + x.Details }
				})
			})
		}
		as := func(login string) *client {
			if login == "" {
				return dial(t, address, "1.2", "client-id:c")
			}
			return dial(t, address, "1.2", u.login(login, "client-id:c")...)
		}
		wantRefusal := func(login, command, topic, want string) {
			t.Helper()
			c := as(login)
			c.frame(command, "id:1", "destination:"+topic, "activemq.subscriptionName:sub", "receipt:r")
			c.wantError(want)
			c.leave()
		}
		wantOrder := func() {
			t.Helper()
			c := as("billing")
			c.frame("SUBSCRIBE", "id:1", "destination:/topic/t", "activemq.subscriptionName:sub", "ack:client")
			c.wantBodies("order")
			c.leave()
		}

		startLeader()
		c := as("app")
		c.subscribeDurable("/topic/t")
		c.leave()
		require.Equal(t, "app subscribe c sub to /topic/t", <-audited)
		c = as("billing")
		c.post("/topic/t", "order")
		c.leave()

		u.recordRemoval("app") // the user was removed and added again
		wantRefusal("billing", "SUBSCRIBE", "/topic/t", "belongs to another user")
		u.write(others...)
		u.recordRemoval("unrelated") // the user is only absent
		wantRefusal("billing", "SUBSCRIBE", "/topic/t", "belongs to another user")

		text, err := os.ReadFile(u.path)
		require.NoError(t, err)
		text, err = auth.Add(text, auth.Entry{Name: "guest", Anonymous: true, Receive: topics})
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(u.path, text, 0o600))
		u.recordRemoval("app")
		wantRefusal("", "SUBSCRIBE", "/topic/t", "belongs to another user")
		wantRefusal("narrow", "SUBSCRIBE", "/topic/other", "may not receive from /topic/t")
		wantRefusal("rival", "SUBSCRIBE", "/topic/other", "belongs to a removed user")
		wantRefusal("rival", "UNSUBSCRIBE", "/topic/t", "belongs to a removed user")
		wantOrder()
		require.Equal(t, "billing take-over c sub from removed user app", <-audited)

		startLeader()
		wantRefusal("rival", "SUBSCRIBE", "/topic/t", "belongs to another user")
		wantOrder()
		require.Empty(t, audited)

		c = as("billing")
		c.subscribeDurable("/topic/other") // a change by the owner still replaces the subscription
		c.post("/topic/other", "new")
		c.wantBodies("new")
	})
}

func TestUsersFileReload(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		out := []string{"/queue/out"}
		kept := auth.Entry{Name: "kept", Send: out}
		u := newUsers(t, kept, auth.Entry{Name: "removed", Send: out}, auth.Entry{Name: "less", Send: out, Receive: out})
		s, address := startServer(t, brokertest.NewLog(), u.serve)
		clients := map[string]*client{}
		for _, name := range []string{"kept", "removed", "less"} {
			clients[name] = dial(t, address, "1.2", u.login(name)...)
		}
		kept.Receive = []string{"/queue/in"}
		clients["kept"].frame("SUBSCRIBE", "id:1", "destination:/queue/in", "receipt:s")
		clients["kept"].wantError("may not receive")
		u.write(kept, auth.Entry{Name: "less", Send: out})
		changed, err := u.gate.Reload()
		require.NoError(t, err)
		require.True(t, changed)
		s.RefreshUsers()
		for _, name := range []string{"removed", "less"} {
			clients[name].wantError("reconnect to continue")
			clients[name].wantClosed()
		}
		clients["kept"].frame("SUBSCRIBE", "id:1", "destination:/queue/in", "receipt:s")
		clients["kept"].wantReceipt("s")
	})
}

// A client may send its password verbatim, as the specification requires, or with escape sequences.
func TestPasswordWithColonOrBackslash(t *testing.T) {
	batontest.Long(t, "hashes a password many times")
	memnet.Test(t, func(t *testing.T) {
		const password = `a:long\\cpass:word\\`
		u := newUsers(t, auth.Entry{Name: "ann"})
		var err error
		u.kept, err = auth.HashPassword(password)
		require.NoError(t, err)
		u.write(auth.Entry{Name: "ann"})
		_, err = u.gate.Reload()
		require.NoError(t, err)
		_, address := startServer(t, brokertest.NewLog(), u.serve)
		for _, sent := range []string{strings.NewReplacer(":", `\c`, `\`, `\\`).Replace(password), password} {
			for _, command := range []string{"CONNECT", "STOMP"} {
				for _, version := range []string{"1.0", "1.1", "1.2"} {
					c := dialRaw(t, address)
					c.raw(fmt.Sprintf("%s\naccept-version:%s\nlogin:ann\npasscode:%s\n\n\x00", command, version, sent))
					c.want("CONNECTED")
				}
			}
		}
	})
}

func TestUsersAreIsolated(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		orders := []string{"/queue/orders"}
		u := newUsers(t, auth.Entry{Name: "shop", Send: orders}, auth.Entry{Name: "rival", Send: orders},
			auth.Entry{Name: "service", Receive: orders}, auth.Entry{Name: "none"})
		_, address := startUnbuffered(t, u.serve)
		login := func(name string) *client {
			c := dialRaw(t, address)
			c.connect("1.2", u.login(name)...)
			return c
		}
		shop := login("shop")
		rival := login("rival")
		service := login("service")
		shop.frame("SUBSCRIBE", "id:r", "destination:/temp-queue/r", "receipt:r")
		shop.wantReceipt("r")
		rival.send("orders", "rival", "baton-dedup-id:1", "receipt:r")
		rival.wantReceipt("r")
		for _, id := range []string{"1", "1", "2"} {
			shop.send("orders", "shop "+id, "baton-dedup-id:"+id, "reply-to:/temp-queue/r", "receipt:r")
			shop.wantReceipt("r")
		}
		service.subscribe("orders", "auto")
		request := service.wantBodies("rival", "shop 1", "shop 2")[1]
		require.Equal(t, "1", request.Get("baton-sent-dedup-id"))

		replyTo := request.Get("reply-to")
		for _, c := range []*client{rival, login("none")} {
			c.frame("SEND", "destination:"+replyTo, "receipt:r")
			c.wantError("permission denied")
		}
		rival.send("orders", "forged reply address", "reply-to:"+replyTo, "receipt:r")
		rival.wantError("permission denied")
		require.NoError(t, service.Write("SEND", "reply", "destination:"+replyTo))
		shop.wantBodies("reply")
	})
}
