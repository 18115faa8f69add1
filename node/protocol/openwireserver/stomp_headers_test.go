package openwireserver_test

import (
	"bufio"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker/jms/primitive"
)

// A STOMP client ends a frame at a NUL and a header at a line break, and a STOMP 1.0 client trims names.
func TestJMSValuesCannotBreakSTOMPFrames(t *testing.T) {
	const hostile = "a\x00MESSAGE\nforged:1\r\n\nb"
	for _, version := range []string{"1.0", "1.1", "1.2"} {
		memnet.Run(t, version, func(t *testing.T) {
			s := serveBoth(t, 0)
			producer := dial(t, s.openwire, nil)
			m := producer.message(queue("q"), "body")
			m.MessageID.TextView = "ID:" + hostile
			m.CorrelationID = new(hostile)
			m.JmsType = new(hostile)
			m.GroupID = new(hostile)
			m.Properties = primitive.AppendMap(nil, primitive.Map{
				{Name: "value", Value: hostile},
				{Name: "char", Value: primitive.Char(0)},
				{Name: hostile, Value: "name"},
				{Name: "", Value: "empty name"},
				{Name: "content-length:1", Value: "1"},
				{Name: "content-length\n", Value: "1"},
				{Name: " content-length", Value: "1"},
			})
			producer.mustRequest(m)

			nc, err := memnet.Dial(t, s.stomp)
			require.NoError(t, err)
			defer nc.Close()
			require.NoError(t, nc.SetDeadline(time.Now().Add(patience)))
			r := bufio.NewReader(nc)
			exchange := func(frame string) string {
				_, err := nc.Write([]byte(frame + "\n\n\x00"))
				require.NoError(t, err)
				reply, err := r.ReadString(0)
				require.NoError(t, err)
				return strings.TrimLeft(reply, "\n")
			}
			exchange("CONNECT\nhost:test\naccept-version:" + version)
			frame := exchange("SUBSCRIBE\nid:1\nack:client\ndestination:/queue/q")
			head, body, _ := strings.Cut(frame, "\n\n")
			require.Equal(t, "body\x00", body, "%q", frame)
			headers := map[string]string{}
			for _, line := range strings.Split(head, "\n")[1:] {
				name, value, _ := strings.Cut(line, ":")
				if version == "1.0" {
					name = strings.TrimSpace(name)
					value = strings.TrimSpace(value)
				}
				headers[name] = value
			}
			for _, name := range []string{"", "forged", "content-length"} {
				require.NotContains(t, headers, name)
			}
			require.Equal(t, "\uFFFD", headers["char"])

			ack := "ACK\nreceipt:r\nsubscription:1\nmessage-id:" + headers["message-id"]
			if version == "1.2" {
				ack += "\nid:" + headers["ack"]
			}
			require.Equal(t, "RECEIPT\nreceipt-id:r\n\n\x00", exchange(ack))
		})
	}
}
