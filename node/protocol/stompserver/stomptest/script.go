package stomptest

import (
	"embed"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/protocol/stomp"
)

// Names of the script files.
const (
	Plain         = "plain"         // frames, headers and destinations
	Consumers     = "consumers"     // subscriptions, acknowledgements and transactions
	Compatibility = "compatibility" // Baton configured for ActiveMQ compatibility
)

//go:embed cases
var cases embed.FS

// Broker names the broker implementation under test.
type Broker string

// Brokers for which the scripts have specific expectations.
const (
	Baton             Broker = "baton"
	BatonLikeActiveMQ Broker = "baton like activemq"
	ActiveMQ          Broker = "activemq"
)

// linePrefixes lists the brokers to which a line with each prefix applies.
var linePrefixes = map[string][]Broker{
	"activemq": {ActiveMQ},
	"baton":    {Baton, BatonLikeActiveMQ},
	"default":  {Baton},
	"like":     {ActiveMQ, BatonLikeActiveMQ},
}

// Run executes each test case of a script file as a subtest against the broker at address.
func Run(t *testing.T, b Broker, address, file string) {
	forEachCase(t, b, file, func(t *testing.T, run runCase) { run(t, address) })
}

// RunInVirtualTime is like [Run], but executes each test case with [memnet.Test]. serve starts a broker for
// one test case, and returns its address.
func RunInVirtualTime(t *testing.T, b Broker, file string, serve func(*testing.T) string) {
	forEachCase(t, b, file, func(t *testing.T, run runCase) {
		memnet.Test(t, func(t *testing.T) { run(t, serve(t)) })
	})
}

// runCase executes one test case against the broker at address.
type runCase func(t *testing.T, address string)

// forEachCase calls subtest in a subtest for each test case of a script file.
func forEachCase(t *testing.T, b Broker, file string, subtest func(*testing.T, runCase)) {
	text, err := cases.ReadFile("cases/" + file + ".txt")
	require.NoError(t, err)
	parts := strings.Split("\n"+string(text), "\n== ")
	require.Greater(t, len(parts), 1)
	for i, part := range parts[1:] {
		name, steps, _ := strings.Cut(part, "\n")
		run := func(t *testing.T, address string) {
			s := &script{
				t:       t,
				broker:  b,
				address: address,
				conns:   map[string]*scriptConn{},
				values:  map[string]string{"$Q": fmt.Sprintf("%s.%d", file, i)},
			}
			s.runLines(strings.Split(steps, "\n"))
		}
		t.Run(name, func(t *testing.T) { subtest(t, run) })
	}
}

type script struct {
	t       *testing.T
	broker  Broker
	address string
	conns   map[string]*scriptConn
	values  map[string]string
}

type scriptConn struct {
	*Conn
	expected []string       // frames that are expected in any order
	seen     map[string]int // number of deliveries by message ID
}

var controlChars = strings.NewReplacer("␀", "\x00", "␊", "\n", "␍", "\r")

// runLines executes the lines of one test case. Each line names a connection, which is opened on first
// use, and a step.
func (s *script) runLines(lines []string) {
	for _, line := range lines {
		prefix, afterPrefix, _ := strings.Cut(line, ": ")
		if brokers := linePrefixes[prefix]; brokers != nil { // the line applies only to these brokers
			if !slices.Contains(brokers, s.broker) {
				continue
			}
			line = afterPrefix
		}
		if line == "" || line[0] == '#' {
			continue
		}
		connName, step, ok := strings.Cut(line, " ")
		require.True(s.t, ok, "no step: %s", line)
		c := s.openConn(connName)
		verb, rest, _ := strings.Cut(step, " ")
		if verb != "<*" { // any other step ends a group of frames that may arrive in any order
			s.matchUnordered(line)
		}
		s.runStep(c, verb, rest, line)
	}
	s.matchUnordered("the end of the case")
}

// openConn returns the connection with the given name, and opens it on first use.
func (s *script) openConn(name string) *scriptConn {
	if c := s.conns[name]; c != nil {
		return c
	}
	nc, err := memnet.Dial(s.t, s.address)
	require.NoError(s.t, err)
	c := &scriptConn{Conn: NewConn(nc), seen: map[string]int{}}
	s.t.Cleanup(c.Close)
	s.conns[name] = c
	return c
}

// runStep executes one step on a connection. line is the whole line, for failure messages.
func (s *script) runStep(c *scriptConn, verb, rest, line string) {
	switch verb {
	case ">":
		require.NoError(s.t, c.WriteRaw(s.encodeFrame(rest)))
	case "connect":
		version, headers, _ := strings.Cut(rest, ";")
		require.NoError(s.t, c.WriteRaw(s.encodeFrame("CONNECT; host:x; accept-version:"+version+";"+headers)))
		f := s.nextFrame(c, line)
		require.Equal(s.t, "CONNECTED", f.Command, "%s\ngot %q", line, f)
		require.Equal(s.t, version, f.Get("version"), line)
	case "raw":
		require.NoError(s.t, c.WriteRaw(s.expandVariables(controlChars.Replace(rest))))
	case "close":
		c.Close()
	case "<*":
		c.expected = append(c.expected, rest)
	case "<":
		switch rest {
		case "end":
			f, err := c.Next()
			require.Error(s.t, err, "%s, got %q", line, f)
		case "nothing": // every broker refuses an ABORT without a transaction
			require.NoError(s.t, c.WriteRaw("ABORT\n\n\x00"))
			s.expectFrame(c, "ERROR", line)
		default:
			s.expectFrame(c, rest, line)
		}
	default:
		require.Fail(s.t, "no such step", line)
	}
}

// expectFrame reads a frame and fails the test unless it matches the expectation. It skips the
// duplicate deliveries that ActiveMQ occasionally makes.
func (s *script) expectFrame(c *scriptConn, want, line string) {
	f := s.nextFrame(c, line)
	err := s.matchFrame(f, want)
	for err != nil && s.broker == ActiveMQ && c.seen[f.Get("message-id")] > 1 {
		f = s.nextFrame(c, line)
		err = s.matchFrame(f, want)
	}
	require.NoError(s.t, err, "%s\ngot %q", line, f)
}

// matchUnordered reads the frames that the preceding <* lines expect.
func (s *script) matchUnordered(until string) {
	for name, c := range s.conns {
		for len(c.expected) > 0 {
			f := s.nextFrame(c, until)
			mismatches := s.removeExpectation(c, f)
			require.Empty(s.t, mismatches, "before %s\n%s got %q", until, name, f)
		}
	}
}

// removeExpectation removes the first entry of c.expected that f matches, and returns nil. If there is none,
// it returns why each entry does not match.
func (s *script) removeExpectation(c *scriptConn, f *stomp.Frame) (mismatches []string) {
	for i, want := range c.expected {
		err := s.matchFrame(f, want)
		if err == nil {
			c.expected = slices.Delete(c.expected, i, i+1)
			return nil
		}
		mismatches = append(mismatches, err.Error())
	}
	return mismatches
}

func (s *script) nextFrame(c *scriptConn, line string) *stomp.Frame {
	f, err := c.Next()
	require.NoError(s.t, err, line)
	if f.Command == stomp.CmdMessage {
		c.seen[f.Get("message-id")]++
	}
	return f
}

// encodeFrame converts the frame notation of a script to wire format.
func (s *script) encodeFrame(line string) string {
	head, body, _ := strings.Cut(line, " | ")
	var b strings.Builder
	for i, part := range strings.Split(head, ";") {
		if i > 0 { // keep trailing spaces, which may be part of the test
			part = strings.TrimPrefix(part, " ")
		}
		b.WriteString(part + "\n")
	}
	return s.expandVariables(controlChars.Replace(b.String() + "\n" + body + "\x00"))
}

var variable = regexp.MustCompile(`\$\w+`)

func (s *script) expandVariables(text string) string {
	return variable.ReplaceAllStringFunc(text, func(name string) string {
		value, ok := s.values[name]
		require.True(s.t, ok, "%s has no value yet", name)
		return value
	})
}

// matchFrame returns an error if a frame differs from the expectation. After a match, it binds the
// expectation's new variables.
func (s *script) matchFrame(f *stomp.Frame, want string) error {
	head, body, hasBody := strings.Cut(want, " | ")
	parts := strings.Split(head, "; ")
	command, headers := parts[0], parts[1:]
	if f.Command != command {
		return fmt.Errorf("want a %s", command)
	}
	newValues := map[string]string{}
	for _, header := range headers {
		if err := s.matchHeader(f, header, newValues); err != nil {
			return err
		}
	}

	// The body can use the new variables, so bind them first and undo that after a mismatch.
	oldValues := maps.Clone(s.values)
	maps.Copy(s.values, newValues)
	body = s.expandVariables(controlChars.Replace(body))
	if hasBody && body != string(f.Body) {
		s.values = oldValues
		return fmt.Errorf("want the body %q", body)
	}
	return nil
}

// matchHeader returns an error unless a frame meets the expectation "name:value" or "!name". The value *
// matches any value. An unbound variable also does, and is added to newValues.
func (s *script) matchHeader(f *stomp.Frame, want string, newValues map[string]string) error {
	if name, ok := strings.CutPrefix(want, "!"); ok {
		if v, present := f.Lookup(name); present {
			return fmt.Errorf("want no %s:%s", name, v)
		}
		return nil
	}

	name, pattern, _ := strings.Cut(want, ":")
	got, present := f.Lookup(name)
	// Compare the value first, so that the error for a missing header includes the expected value.
	if err := s.matchHeaderValue(name, pattern, got, newValues); err != nil {
		return err
	}
	if !present {
		return fmt.Errorf("want a header %s", name)
	}
	return nil
}

// matchHeaderValue returns an error unless got, the value of the named header, matches pattern. If pattern
// is an unbound variable, it stores got in newValues as the value of that variable.
func (s *script) matchHeaderValue(name, pattern, got string, newValues map[string]string) error {
	isVariable := pattern != "" && variable.FindString(pattern) == pattern
	_, bound := s.values[pattern]
	if isVariable && !bound {
		newValues[pattern] = got
		return nil
	}
	want := s.expandVariables(controlChars.Replace(pattern))
	if want != "*" && want != got {
		return fmt.Errorf("want %s:%s", name, want)
	}
	return nil
}
