package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"net"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
	"baton/node/protocol/openwire"
	"baton/node/protocol/stomp"
	"baton/store"
	"baton/store/record"
)

// This file writes and checks the notes that a leader leaves for its successor. The first set has no such notes.

// The state of the clients when the nodes of a set stop.
const (
	frozenMarked    = 2 // delivered messages of the queue "marked"
	frozenUnmarked  = 3 // further messages of that queue
	frozenDiscarded = 1 // refused sends without a receipt
	frozenWaiting   = 3 // sends without a receipt that wait for space
)

// frozenSubscribers holds the selectors of the non-durable subscribers of the topic "feed", by connection ID.
var frozenSubscribers = map[string]string{
	"ID:behind":  "region = 'us'",
	"ID:current": "region = 'eu'",
}

var (
	frozenFeed        = openwire.Destination{Kind: openwire.ActiveMQTopic, PhysicalName: "feed"}
	frozenMarkedQueue = openwire.Destination{Kind: openwire.ActiveMQQueue, PhysicalName: "marked"}
)

// hasNotes reports whether the set was written with writeNotes, and with a prepared transaction that sends to topics.
func (s *frozenSet) hasNotes() bool { return s.freezing || s.contents["notes"] != nil }

// writeNotes leaves deliveries, subscribers and sends unfinished, and waits until every log has their notes.
func (c *frozenCluster) writeNotes(t *testing.T) {
	for i := range frozenMarked + frozenUnmarked {
		c.send(t, "/queue/marked", fmt.Sprint("marked ", i))
	}
	consumer := c.connectFailover(t, "ID:consumer")
	consumer.subscribe(frozenMarkedQueue, "", frozenMarked)

	requester := c.connectFailover(t, "ID:requester")
	replies := openwire.Destination{Kind: openwire.ActiveMQTempQueue, PhysicalName: "ID:requester:1"}
	requester.request(&openwire.DestinationInfo{ConnectionID: openwire.ConnectionID{Value: requester.id}, Destination: replies})
	c.send(t, "/remote-temp-queue/"+replies.PhysicalName, "unread reply")

	for id, selector := range frozenSubscribers {
		c.connectFailover(t, id).subscribe(frozenFeed, selector, 1)
	}
	for range 3 {
		c.send(t, "/topic/feed", "lost with the leader", "region:us")
	}

	for queue, count := range map[string]int{"/queue/refusing": frozenDiscarded, "/queue/full": frozenWaiting} {
		c.send(t, queue, "fills the queue")
		conn := c.connect(t)
		for range count {
			require.NoError(t, conn.Write(stomp.CmdSend, "never stored", "destination:"+queue))
		}
	}

	mark := record.Note{Key: "\x00!marks\x00marked", Value: fmt.Sprint(frozenMarked)}
	c.awaitLogged(t, string(mark.AppendTo(nil)))
	c.awaitLogged(t, "=feed\n\x00"+frozenSubscribers["ID:current"])
	c.awaitLogged(t, "!feed\n\x00"+frozenSubscribers["ID:behind"])
	c.awaitLogged(t, fmt.Sprintf(`,"waiting":%d}`, frozenWaiting))
	c.send(t, "/queue/last", "its batch records the commit of the notes")
	c.awaitLogged(t, "its batch records the commit of the notes")
}

// awaitLogged waits until the log of each node contains a text.
func (c *frozenCluster) awaitLogged(t *testing.T, text string) {
	for _, id := range c.nodes {
		await(t, fmt.Sprintf("%s logs %q", id, text), func() bool {
			return slices.ContainsFunc(cli.MatchFiles(c.path("data", id, "log"), "*.log"), func(file string) bool {
				data, _ := os.ReadFile(file) // the node can delete a segment
				return bytes.Contains(data, []byte(text))
			})
		})
	}
}

// readNotes returns the notes in a copy of a stopped node's data directory, by key.
func (s *frozenSet) readNotes(t *testing.T, id string) map[string]string {
	data, err := store.Open(store.Config{Dir: copyFrozenSet(t, os.DirFS(s.path("data", id))).dir})
	require.NoError(t, err)
	defer data.Close()
	notes := map[string]string{}
	for _, note := range data.Index().Notes() {
		notes[note.Key] = note.Value
	}
	return notes
}

// checkStoredNotes checks that each data directory has every kind of note.
func (s *frozenSet) checkStoredNotes(t *testing.T) {
	for _, id := range frozenNodes {
		notes := s.readNotes(t, id)
		s.check(t, "notes", notes)
		require.Equal(t, fmt.Sprint(frozenEpochs), notes["\x00!marks\x00"], "the epoch of the marks")
		require.Equal(t, fmt.Sprint(frozenMarked), notes["\x00!marks\x00marked"])
		require.Regexp(t, fmt.Sprintf(`"sends":%d,.*"waiting":%d`, frozenDiscarded, frozenWaiting), notes["\x00discards\x00"])
		require.Subset(t, slices.Collect(maps.Values(notes)), []string{
			"=feed\n\x00" + frozenSubscribers["ID:current"],
			"!feed\n\x00" + frozenSubscribers["ID:behind"],
			"!", // the temporary queue with an unread reply
		})
	}
}

// checkNotes checks that a new leader acts on the notes. The leader of a restored backup must not trust the marks.
func (c *frozenCluster) checkNotes(t *testing.T, restored bool) {
	t.Run("subscribers", func(t *testing.T) {
		c.send(t, "/topic/feed", "", "region:asia", "type:for nobody")
		c.send(t, "/topic/feed", "", "region:eu", "type:for ID\\ccurrent")
		c.send(t, "/topic/feed", "", "region:us", "type:for ID\\cbehind")
		for id, selector := range frozenSubscribers {
			client := c.connectFailover(t, id)
			client.subscribe(frozenFeed, selector, 1)
			require.Equal(t, new("for "+id), client.receive().JmsType, "the leader collects for an absent subscriber")
		}
	})
	t.Run("marks", func(t *testing.T) {
		client := c.connectFailover(t, "ID:successor")
		client.subscribe(frozenMarkedQueue, "", math.MaxInt16)
		for i := range frozenMarked + frozenUnmarked {
			require.Equal(t, restored || i < frozenMarked, client.receive().RedeliveryCounter > 0, "JMSRedelivered of message %d", i)
		}
	})
	t.Run("discarded sends", func(t *testing.T) {
		var status adminapi.Status
		_, body := c.request(t, c.findLeader(t), "/v1/status")
		require.NoError(t, json.Unmarshal(body, &status))
		// The refused sends count only in the first hour of the set.
		require.Contains(t, []int{frozenWaiting, frozenWaiting + frozenDiscarded}, status.Sends.Discarded.Sends)
		require.True(t, status.Sends.Discarded.AtLeast)
	})
}

// failoverClient is an OpenWire connection with a given ID, which a later connection can resume. It acknowledges nothing.
type failoverClient struct {
	t        *testing.T
	id       string
	socket   net.Conn
	decoder  *openwire.Decoder
	messages []openwire.Message // the deliveries that receive has not returned, without their byte slices
}

// connectFailover returns a connection of the user ann to the leader, which lasts until the test ends.
func (c *frozenCluster) connectFailover(t *testing.T, id string) *failoverClient {
	var socket net.Conn
	address := c.address(c.findLeader(t), frozenOpenWirePort)
	await(t, "the leader opens its port", func() bool {
		var err error
		socket, err = net.Dial("tcp", address)
		return err == nil
	})
	context.AfterFunc(t.Context(), func() { socket.Close() })
	client := &failoverClient{t: t, id: id, socket: socket, decoder: openwire.NewDecoder(socket)}
	_, err := socket.Write(openwire.Append(nil, &openwire.WireFormatInfo{Version: openwire.VersionMax}))
	require.NoError(t, err)
	client.request(&openwire.ConnectionInfo{
		ConnectionID:  openwire.ConnectionID{Value: id},
		ClientID:      id,
		UserName:      "ann",
		Password:      frozenPasscode,
		FaultTolerant: true,
	})
	client.request(&openwire.SessionInfo{SessionID: openwire.SessionID{ConnectionID: id, Value: 1}})
	return client
}

func (c *failoverClient) subscribe(from openwire.Destination, selector string, prefetch int32) {
	c.request(&openwire.ConsumerInfo{
		ConsumerID:   openwire.ConsumerID{ConnectionID: c.id, SessionID: 1, Value: 1},
		Destination:  from,
		Selector:     selector,
		PrefetchSize: prefetch,
	})
}

// request sends a command that must succeed.
func (c *failoverClient) request(command openwire.Command) {
	command.Base().ResponseRequired = true
	_, err := c.socket.Write(openwire.Append(nil, command))
	require.NoError(c.t, err)
	for {
		switch answer := c.readCommand().(type) {
		case *openwire.Response:
			return
		case *openwire.ExceptionResponse:
			c.t.Fatal(answer.Exception.Message)
		}
	}
}

func (c *failoverClient) receive() openwire.Message {
	for len(c.messages) == 0 {
		c.readCommand()
	}
	m := c.messages[0]
	c.messages = c.messages[1:]
	return m
}

// readCommand returns the next command, and keeps the message of a delivery.
func (c *failoverClient) readCommand() openwire.Command {
	require.NoError(c.t, c.socket.SetReadDeadline(time.Now().Add(patience)))
	command, err := c.decoder.Next()
	require.NoError(c.t, err)
	if d, ok := command.(*openwire.MessageDispatch); ok && d.Message != nil {
		c.messages = append(c.messages, *d.Message)
	}
	return command
}
