package openwireserver_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"maps"
	"math"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/cmd/batontest/memnet"
	"baton/node/auth"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/destination"
	"baton/node/broker/policy"
	"baton/node/protocol/connector"
	"baton/node/protocol/openwire"
)

// FuzzCommands runs arbitrary scripts of two clients against a server and its broker. It checks that:
//   - the server does not panic or hang, and its output decodes;
//   - a client that is not logged in stores nothing and gets no confirmation or message;
//   - another client is served;
//   - all memory of the connections is released after they close.
//
// The input is a script, see stepSeparator, and a list of changes to its commands, see applyEdits.
func FuzzCommands(f *testing.F) {
	batontest.LimitMinimization()
	users := writeFuzzUsers(f)
	for _, s := range seedScripts() {
		f.Add(s.script, []byte{})
	}
	f.Fuzz(func(t *testing.T, script, edits []byte) {
		memnet.Test(t, func(t *testing.T) {
			r := newScriptRun(t, users)
			r.run(applyEdits(splitScript(script), edits))
			r.finish()
		})
	})
}

// A seed that the server refuses would keep the fuzzer away from the handlers.
func TestFuzzSeedsAreValid(t *testing.T) {
	users := writeFuzzUsers(t)
	for name, s := range seedScripts() {
		memnet.Run(t, name, func(t *testing.T) {
			r := newScriptRun(t, users)
			r.run(splitScript(s.script))
			require.Len(t, r.exceptions, s.exceptions)
			require.Zero(t, r.unanswered, "requests without a response")
			require.Zero(t, r.unresolved, "acknowledgements without a delivery")
		})
	}
}

// A script is a list of steps with stepSeparator between them. A step is an action byte and an argument.
// The highest bit of the action byte selects the client, which connects if it has no socket.
// Steps have no size prefix, so a mutation that changes the size of one step leaves the others intact.
const (
	stepSeparator = "\xfe\xed"
	secondClient  = 0x80
	stepsMax      = 100
)

// Actions of a step. Any other value means actionSend.
const (
	actionSend        = iota // sends the argument as a frame
	actionSendLarge          // like actionSend, but a message gets a body that needs shared memory
	actionSendTooLong        // like actionSend, but a message exceeds the frame size limit
	actionSendPart           // like actionSendLarge, but omits the last byte and sends nothing more on the socket
	actionClose              // closes the socket
	actionWait               // advances the clock by a quarter of a second for each unit of the argument's first byte
	actionFailOver           // replaces the server and the broker
)

// splitScript returns the steps of a script. None is empty.
func splitScript(script []byte) [][]byte {
	steps := bytes.Split(script, []byte(stepSeparator))
	steps = slices.DeleteFunc(steps, func(step []byte) bool { return len(step) == 0 })
	return steps[:min(len(steps), stepsMax)]
}

// applyEdits changes fields of the commands in steps, and returns steps. An edit has three bytes, which select
// a step, a field and a value. Most mutations of a script make a frame malformed, but an edit never does.
func applyEdits(steps [][]byte, edits []byte) [][]byte {
	const editSize = 3
	const editsMax = 8
	for edit := range slices.Chunk(edits[:min(len(edits), editsMax*editSize)], editSize) {
		if len(edit) < editSize || len(steps) == 0 {
			break
		}
		i := int(edit[0]) % len(steps)
		cmd, err := openwire.Decode(steps[i][1:])
		if err != nil {
			continue
		}
		fields := editableFields(reflect.ValueOf(cmd))
		setField(choose(edit[1], fields...), edit[2])
		steps[i] = slices.Concat(steps[i][:1], openwire.Append(nil, cmd)[4:])
	}
	return steps
}

func choose[T any](n byte, values ...T) T { return values[int(n)%len(values)] }

// editableFields returns the numbers, booleans and strings in v and in its nested structures.
func editableFields(v reflect.Value) (fields []reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		return editableFields(v.Elem())
	case reflect.Struct:
		for _, field := range v.Fields() {
			fields = append(fields, editableFields(field)...)
		}
	case reflect.Bool, reflect.String, reflect.Int8, reflect.Int32, reflect.Int64:
		fields = append(fields, v)
	}
	return fields
}

// setField inverts a boolean, or sets another field to the nth of some boundary values and names that the seeds use.
func setField(field reflect.Value, n byte) {
	switch field.Kind() {
	case reflect.Bool:
		field.SetBool(!field.Bool())
	case reflect.String:
		field.SetString(choose(n, "", "q", "r", "t", "d", ">", "q,r", "topic://t", "temp-queue://ID:a:1", "ID:a", "ID:b", "ID:a:1",
			"full", "DLQ", "VirtualTopic.v", "ActiveMQ.Advisory.>", "n = 1", strings.Repeat("x", 2000)))
	default:
		field.SetInt(choose[int64](n, 0, 1, 2, 3, 4, 5, 6, 7, 8, -1, -2, 1000, math.MaxInt32, math.MinInt32, math.MaxInt64, math.MinInt64))
	}
}

const (
	fuzzBodyMax = 100 << 10
	// The passcode is constant, because saved inputs contain it.
	fuzzPasscode     = "CPITZBBZVA4GLRPLO7IHI3OOHL"
	fuzzPasscodeHash = "s1:6f_TGMxapv-gwAf_lt4FqA:vE6kw3ipH5sjQcIiuPiGHn6ObkTYs7qRRuEfBN8TNjM"
)

// writeFuzzUsers returns the path of a users file. The user "all" may use all destinations, and "q" only one queue.
func writeFuzzUsers(t testing.TB) string {
	all := []string{"/queue/>", "/topic/>"}
	one := []string{"/queue/q"}
	text, err := auth.Add(nil, auth.Entry{Name: "all", Passcode: fuzzPasscodeHash, Send: all, Receive: all, Delete: all, Bypass: all})
	require.NoError(t, err)
	text, err = auth.Add(text, auth.Entry{Name: "q", Passcode: fuzzPasscodeHash, Send: one, Receive: one})
	require.NoError(t, err)
	path := filepath.Join(t.TempDir(), "users.yaml")
	require.NoError(t, os.WriteFile(path, text, 0o600))
	return path
}

// scriptRun is the state of one execution of a script.
type scriptRun struct {
	t       *testing.T
	log     *brokertest.Log
	users   *auth.Authenticator
	broker  *broker.Broker
	server  *connector.Server
	address string
	clients [2]scriptClient

	exceptions []string // texts of the errors that the clients have received
	unanswered int      // requests that got neither a response nor a closed socket within their step
	unresolved int      // acknowledgements whose last message is not a delivery
}

// scriptClient is one of the clients of a script.
type scriptClient struct {
	socket    *scriptSocket        // nil if the client is not connected
	delivered []openwire.MessageID // deliveries on all sockets, oldest first
}

// scriptSocket is a connection whose output is read in the background.
type scriptSocket struct {
	nc            net.Conn
	sentPasscode  bool // the client has sent a login with the right passcode
	loggedOut     bool // the server has confirmed a logout, and the client has sent no valid login since
	endsInPartial bool // the client has sent an incomplete frame

	mu     sync.Mutex
	output []openwire.Command // commands that the script has not examined yet
	err    error              // the error that ended the output
}

func newScriptRun(t *testing.T, usersPath string) *scriptRun {
	users, err := auth.Open(usersPath, nil)
	require.NoError(t, err)
	r := &scriptRun{t: t, log: brokertest.NewLog(), users: users}
	r.lead()
	return r
}

// lead starts a broker and a server. The queue "full" holds one message.
func (r *scriptRun) lead() {
	limited := policy.Default()
	limited.Limits.Messages = 1
	limited.Limits.Wait = time.Second
	r.broker = r.log.Broker(r.t, func(c *broker.Config) {
		full := destination.Destination{Kind: destination.Queue, Name: "full"}
		c.Policies = append(policy.Table{{Match: full, Policy: limited}}, c.Policies...)
		c.OnFailure = func(err error) { r.t.Errorf("the leadership ended: %v", err) }
	})
	r.server, r.address = serve(r.t, r.log, func(c *connector.Config, _ *connector.Listener) {
		c.Broker = r.broker
		c.Users = r.users
		c.BodyMax = fuzzBodyMax
	})
}

// run executes the steps of a script. The server is idle between two steps, so a script is repeatable.
func (r *scriptRun) run(steps [][]byte) {
	for _, step := range steps {
		c := &r.clients[step[0]/secondClient]
		action := step[0] % secondClient
		argument := step[1:]
		switch action {
		case actionClose:
			r.disconnect(c)
		case actionWait:
			if len(argument) > 0 {
				synctest.Sleep(time.Duration(argument[0]) * time.Second / 4)
			}
		case actionFailOver:
			r.server.Close("failover")
			r.broker.Close()
			require.Zero(r.t, r.server.Stats().Panics)
			r.lead()
		default:
			r.send(c, action, argument)
		}
		for i := range r.clients {
			r.receive(&r.clients[i])
		}
	}
}

func (r *scriptRun) connect(c *scriptClient) {
	raw := dialRaw(r.t, r.address)
	s := &scriptSocket{nc: raw.nc}
	c.socket = s
	go func() {
		for {
			cmd, err := raw.dec.Next()
			s.mu.Lock()
			s.err = err
			if err == nil {
				s.output = append(s.output, cmd)
			}
			s.mu.Unlock()
			if err != nil {
				return
			}
		}
	}()
}

func (r *scriptRun) disconnect(c *scriptClient) {
	if c.socket != nil {
		c.socket.nc.Close()
		c.socket = nil
	}
}

// send sends a frame. If the client is not logged in, it checks that the frame has no effect.
func (r *scriptRun) send(c *scriptClient, action byte, body []byte) {
	if c.socket == nil {
		r.connect(c)
	}
	s := c.socket
	if s.endsInPartial {
		return
	}
	cmd, frame := r.encode(c, action, body)
	if action == actionSendPart {
		s.endsInPartial = true
		cmd = nil
		frame = frame[:len(frame)-1]
	}
	login, isLogin := cmd.(*openwire.ConnectionInfo)
	if isLogin && strings.Contains(login.UserName+login.Password, fuzzPasscode) {
		s.sentPasscode = true
		s.loggedOut = false
	}

	proposed := r.log.Proposed()
	s.nc.SetWriteDeadline(time.Now().Add(patience))
	_, err := s.nc.Write(frame)
	output := r.receive(c)
	if !s.sentPasscode || s.loggedOut {
		require.Equal(r.t, proposed, r.log.Proposed(), "%T changed the log without a login", cmd)
	}
	if err != nil {
		r.disconnect(c)
	}
	if cmd == nil || !cmd.Base().ResponseRequired {
		return
	}

	answered, confirmed := findResponse(output, cmd.Base().CommandID)
	if !answered && c.socket != nil {
		r.unanswered++
	}
	switch x := cmd.(type) {
	case *openwire.Message, *openwire.MessageAck:
		require.False(r.t, confirmed && s.loggedOut, "%T was confirmed after a logout", cmd)
	case *openwire.TransactionInfo:
		require.False(r.t, confirmed && s.loggedOut && x.Operation != rollback, "operation %d was confirmed after a logout", x.Operation)
	case *openwire.RemoveInfo:
		_, isLogout := x.ObjectID.(*openwire.ConnectionID)
		s.loggedOut = s.loggedOut || isLogout && confirmed
	}
}

// encode returns the command and the frame for the argument of a step. The command is nil if the frame is malformed.
//
// A fuzzer cannot guess the ID of a delivery. The broker sequence number n in an acknowledgement therefore
// stands for the client's nth delivery, if there is one.
func (r *scriptRun) encode(c *scriptClient, action byte, body []byte) (openwire.Command, []byte) {
	cmd, err := openwire.Decode(body)
	if err != nil {
		cmd = nil
	}
	switch x := cmd.(type) {
	case *openwire.MessageAck:
		c.resolve(&x.FirstMessageID)
		if !c.resolve(&x.LastMessageID) {
			r.unresolved++
		}
		return cmd, openwire.Append(nil, cmd)
	case *openwire.Message:
		switch action {
		case actionSendLarge, actionSendPart:
			x.Content = make([]byte, fuzzBodyMax*3/4)
			return cmd, openwire.Append(nil, cmd)
		case actionSendTooLong:
			x.Content = make([]byte, 2<<20)
			return cmd, openwire.Append(nil, cmd)
		}
	}
	size := binary.BigEndian.AppendUint32(nil, uint32(len(body)))
	return cmd, append(size, body...)
}

// resolve replaces id with the ID of the delivery that it stands for, and reports whether there is one.
func (c *scriptClient) resolve(id *openwire.MessageID) bool {
	n := id.BrokerSequenceID
	if n < 1 || n > int64(len(c.delivered)) {
		return false
	}
	*id = c.delivered[n-1]
	return true
}

// findResponse reports whether output has a response to a command, and whether that response means success.
func findResponse(output []openwire.Command, commandID int32) (answered, confirmed bool) {
	for _, cmd := range output {
		var id int32
		success := true
		switch x := cmd.(type) {
		case *openwire.Response:
			id = x.CorrelationID
		case *openwire.IntegerResponse:
			id = x.CorrelationID
		case *openwire.DataArrayResponse:
			id = x.CorrelationID
		case *openwire.ExceptionResponse:
			id = x.CorrelationID
			success = false
		default:
			continue
		}
		if id == commandID {
			return true, success
		}
	}
	return false, false
}

// receive waits until the server is idle, and then checks and returns its new output to a client.
// The byte slices of the commands are not valid.
func (r *scriptRun) receive(c *scriptClient) []openwire.Command {
	synctest.Wait()
	s := c.socket
	if s == nil {
		return nil
	}
	s.mu.Lock()
	output, err := s.output, s.err
	s.output = nil
	s.mu.Unlock()

	for _, cmd := range output {
		switch x := cmd.(type) {
		case *openwire.WireFormatInfo, *openwire.BrokerInfo, *openwire.KeepAliveInfo:
		case *openwire.ExceptionResponse:
			r.exceptions = append(r.exceptions, x.Exception.Message)
		case *openwire.ConnectionError:
			r.exceptions = append(r.exceptions, x.Exception.Message)
		case *openwire.MessageDispatch:
			if x.Message != nil {
				require.True(r.t, s.sentPasscode && !s.loggedOut, "a message was delivered without a login")
				c.delivered = append(c.delivered, x.Message.MessageID)
			}
		default:
			require.True(r.t, s.sentPasscode, "%T was sent before a login", cmd)
		}
	}
	if err != nil {
		_, tooLarge := errors.AsType[*openwire.TooLargeError](err)
		invalid := tooLarge || errors.Is(err, openwire.ErrMalformed) || errors.Is(err, openwire.ErrType)
		require.False(r.t, invalid, "the output does not decode: %v", err)
		r.disconnect(c)
	}
	return output
}

// finish checks that another client is served, closes all connections, and checks that their memory is released.
func (r *scriptRun) finish() {
	other := dial(r.t, r.address, func(x *openwire.ConnectionInfo) {
		x.UserName = "all"
		x.Password = fuzzPasscode
	})
	other.send(queue("other.client"), "served")
	for i := range r.clients {
		r.receive(&r.clients[i])
		r.disconnect(&r.clients[i]) // a wildcard consumer may hold the message
	}
	other.consume(queue("other.client"), nil).want("served")
	other.nc.Close()

	synctest.Wait()
	admin := r.broker.Admin()
	for _, tx := range admin.Prepared() { // a prepared transaction holds memory until it is decided
		require.NoError(r.t, admin.DecidePrepared(r.t.Context(), tx.ID, false))
	}

	// The broker keeps some state of a failover client for its reconnect.
	synctest.Wait()
	deadline := time.Now().Add(time.Hour)
	for len(r.usage()) > 0 && time.Now().Before(deadline) {
		synctest.Sleep(5 * time.Second)
	}
	require.Empty(r.t, r.usage())
	require.Zero(r.t, r.server.Stats().Panics)
	require.Empty(r.t, r.log.Refused(), "the broker proposed an invalid record")
}

// usage returns the amounts of the resources that belong to connections, without those that are zero.
// It omits the memory of selectors, because a durable subscription keeps its selector.
func (r *scriptRun) usage() map[string]int64 {
	s := r.server.Stats()
	b := r.broker.Stats()
	used := map[string]int64{
		"Connections":      int64(s.Connections),
		"BodyBytes":        s.BodyBytes,
		"OutputBytes":      s.OutputBytes,
		"Subscriptions":    int64(b.Subscriptions),
		"ConnectionBytes":  b.ConnectionBytes,
		"TransactionBytes": b.TransactionBytes,
		"SpoolBytes":       b.SpoolBytes,
		"WaitingBytes":     b.WaitingBytes,
		"ProposalBytes":    b.ProposalBytes,
		"MemoryBytes":      b.MemoryBytes,
		"ReplyBytes":       b.ReplyBytes,
		"BatchReserve":     b.BatchReserve,
	}
	maps.DeleteFunc(used, func(_ string, amount int64) bool { return amount == 0 })
	return used
}
