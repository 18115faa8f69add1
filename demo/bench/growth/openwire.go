package growth

import (
	"bufio"
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"slices"

	"baton/node/protocol/openwire"
)

// openWireConn is a minimal OpenWire connection to a Baton cluster. It is not safe for concurrent
// use.
type openWireConn struct {
	out   *bufio.Writer
	in    *openwire.Decoder
	id    openwire.ConnectionID
	last  int32 // ID of the latest command
	close func()
}

// dialOpenWire connects to the leader and logs in. Like the Java client, it subscribes to the
// advisories about temporary destinations. The connection is closed when the trial ends.
func (t *trial) dialOpenWire() (*openWireConn, error) {
	address := t.cluster.OpenWireAddresses()[slices.Index(t.cluster.StompAddresses(), t.address)]
	socket, err := new(net.Dialer).DialContext(t.ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(t.ctx, func() { socket.Close() })
	c := &openWireConn{out: bufio.NewWriter(socket), in: openwire.NewDecoder(socket), id: openwire.ConnectionID{Value: "ID:" + rand.Text()},
		close: func() { stop(); socket.Close() }}
	c.in.Limit(1 << 20)
	c.write(openwire.ServerWireFormat("ActiveMQ", "5.17.2")) // both sides offer the same options
	c.write(&openwire.ConnectionInfo{ConnectionID: c.id, ClientID: c.id.Value, UserName: t.login, Password: t.passcode})
	return c, c.request(&openwire.ConsumerInfo{ConsumerID: openwire.ConsumerID{ConnectionID: c.id.Value, SessionID: -1, Value: 1},
		Destination: openwire.Destination{Kind: openwire.ActiveMQTopic, PhysicalName: "ActiveMQ.Advisory.TempQueue,ActiveMQ.Advisory.TempTopic"}})
}

// write buffers a command. The next call that waits for the broker sends it and reports any error.
func (c *openWireConn) write(cmd openwire.Command) {
	c.last++
	cmd.Base().CommandID = c.last
	_, _ = c.out.Write(openwire.Append(c.out.AvailableBuffer(), cmd)) // Flush returns the error
}

// await sends the buffered commands and discards the broker's commands until done accepts one.
func (c *openWireConn) await(done func(openwire.Command) bool) error {
	if err := c.out.Flush(); err != nil {
		return err
	}
	for {
		cmd, err := c.in.Next()
		if err != nil {
			return fmt.Errorf("waiting for an OpenWire command: %w", err)
		}
		if x, failed := cmd.(*openwire.ExceptionResponse); failed {
			return fmt.Errorf("the broker returned an error: %s", x.Exception.Message)
		}
		if done(cmd) {
			return nil
		}
	}
}

// request sends a command and waits for its response.
func (c *openWireConn) request(cmd openwire.Command) error {
	cmd.Base().ResponseRequired = true
	c.write(cmd)
	return c.await(func(cmd openwire.Command) bool {
		x, is := cmd.(*openwire.Response)
		return is && x.CorrelationID == c.last
	})
}

// subscribe adds the connection's only queue consumer.
func (c *openWireConn) subscribe(queue string, prefetch int32) *openwire.ConsumerInfo {
	info := &openwire.ConsumerInfo{ConsumerID: openwire.ConsumerID{ConnectionID: c.id.Value, SessionID: 1, Value: 1},
		Destination: openwire.Destination{Kind: openwire.ActiveMQQueue, PhysicalName: queue}, PrefetchSize: prefetch}
	c.write(info)
	return info
}

// consume waits for a message and buffers its acknowledgement.
func (c *openWireConn) consume(info *openwire.ConsumerInfo) error {
	const individualAck = 4
	return c.await(func(cmd openwire.Command) bool {
		d, is := cmd.(*openwire.MessageDispatch)
		if !is || d.ConsumerID != info.ConsumerID || d.Message == nil {
			return false
		}
		c.write(&openwire.MessageAck{Destination: d.Destination, ConsumerID: d.ConsumerID, AckType: individualAck, LastMessageID: d.Message.MessageID, MessageCount: 1})
		return true
	})
}

// disconnect logs out and closes the connection.
func (c *openWireConn) disconnect() error {
	defer c.close()
	return c.request(&openwire.RemoveInfo{ObjectID: &c.id, LastDeliveredSequenceID: -1})
}
