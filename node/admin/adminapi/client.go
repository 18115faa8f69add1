package adminapi

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// Client calls one node. It holds no connection of its own that needs closing.
type Client struct {
	Address string       // host:port of the admin listener
	HTTP    *http.Client // from NewHTTPClient; nil means anonymous and without TLS
}

// answerMax bounds what a node may answer to one request, in bytes.
const answerMax = 64 << 20

// Status asks for the node's status.
func (c *Client) Status(ctx context.Context) (Status, error) {
	var s Status
	return s, c.call(ctx, http.MethodGet, "/v1/status", nil, &s)
}

// Passage asks when the record that begins at a position went through the node.
func (c *Client) Passage(ctx context.Context, position uint64) (Passage, error) {
	var p Passage
	return p, c.call(ctx, http.MethodGet, "/v1/passage", url.Values{"position": {strconv.FormatUint(position, 10)}}, &p)
}

// Claim tells the node that a process at the admin address by would join with
// its id, and returns who answers: if it is a process of that id, the id is taken.
func (c *Client) Claim(ctx context.Context, by string) (id Identity, err error) {
	return id, c.call(ctx, http.MethodGet, "/v1/identity", url.Values{"claimed-by": {by}}, &id)
}

// Queues asks for all queues, sorted by name.
func (c *Client) Queues(ctx context.Context) ([]Queue, error) {
	var q []Queue
	return q, c.call(ctx, http.MethodGet, "/v1/queues", nil, &q)
}

// Log asks for the newest lines of the node's log with a number above after; for
// all of them, if it is a number of an earlier process.
func (c *Client) Log(ctx context.Context, after uint64) ([]LogLine, error) {
	var l []LogLine
	return l, c.call(ctx, http.MethodGet, "/v1/log", url.Values{"after": {strconv.FormatUint(after, 10)}}, &l)
}

// Transfer asks the leader to hand over to a node; "" lets it choose.
func (c *Client) Transfer(ctx context.Context, to string) error {
	return c.call(ctx, http.MethodPost, "/v1/transfer", url.Values{"to": {to}}, nil)
}

// CodeNotNow is the code of an Error after which the same may be asked again, of whoever leads then.
const CodeNotNow = "not_now"

// ErrNotNow is what a Client makes of CodeNotNow.
var ErrNotNow = errors.New("cannot do that now")

// ChangeMembers asks the leader to let nodes join the cluster and members leave it, as
// soon as the new ones have caught up. It returns who the members are to be.
func (c *Client) ChangeMembers(ctx context.Context, join, leave []string) (wanted []string, err error) {
	err = c.call(ctx, http.MethodPost, "/v1/members", url.Values{"join": join, "leave": leave}, &wanted)
	return wanted, err
}

// Shutdown asks the node to stop cleanly. It answers before it stops.
func (c *Client) Shutdown(ctx context.Context) error {
	return c.call(ctx, http.MethodPost, "/v1/shutdown", nil, nil)
}

// Events streams the node's events with a sequence above after, oldest first,
// until ctx ends or the node goes away; it always returns an error that says
// which. fn runs on the caller's goroutine.
func (c *Client) Events(ctx context.Context, after uint64, fn func(Event)) error {
	q := url.Values{"after": {strconv.FormatUint(after, 10)}}
	resp, err := c.do(ctx, http.MethodGet, "/v1/events", q, nil)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	sc := bufio.NewScanner(resp.Body)
	sc.Buffer(make([]byte, 0, 4096), 1<<20)
	for sc.Scan() {
		data, ok := strings.CutPrefix(sc.Text(), "data: ")
		if !ok {
			continue
		}
		var e Event
		if err := json.Unmarshal([]byte(data), &e); err != nil {
			return fmt.Errorf("decode event of %s: %w", c.Address, err)
		}
		fn(e)
	}
	if err := sc.Err(); err != nil {
		return fmt.Errorf("read events of %s: %w", c.Address, err)
	}
	return fmt.Errorf("read events of %s: %w", c.Address, io.ErrUnexpectedEOF)
}

// askTimeout bounds the question that Follow begins with.
const askTimeout = time.Second

// Follow passes on the events of a node over any number of its lives, each once,
// until ctx ends. After a stream that ended it waits, first for retry and then
// longer, up to 2 s; a word on again makes it begin anew at once. Sequences count
// from one in each process, so it asks first which process it talks to.
func (c *Client) Follow(ctx context.Context, retry time.Duration, again <-chan struct{}, fn func(Event)) {
	after, of, wait := uint64(0), Status{}, retry
	for ctx.Err() == nil {
		call, cancel := context.WithTimeout(ctx, askTimeout)
		st, err := c.Status(call)
		cancel()
		if err == nil {
			if st.PID != of.PID || !st.StartedAt.Equal(of.StartedAt) {
				after, of = 0, st
			}
			begun := time.Now()
			after = c.stream(ctx, after, again, fn)
			if time.Since(begun) > time.Second {
				wait = retry
			}
		}
		select {
		case <-ctx.Done():
		case <-again:
			wait = retry
		case <-time.After(wait):
			wait = min(2*wait, 2*time.Second)
		}
	}
}

// stream reads one stream to its end, or until a word on again, and returns the
// last sequence that it saw.
func (c *Client) stream(ctx context.Context, after uint64, again <-chan struct{}, fn func(Event)) uint64 {
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	go func() { // ends with this call
		defer close(ended)
		select {
		case <-again:
			cancel()
		case <-ctx.Done():
		}
	}()
	_ = c.Events(ctx, after, func(e Event) { // its end needs no word: the node is gone, or is asked again
		after = max(after, e.Seq)
		fn(e)
	})
	cancel()
	<-ended
	return after
}

func (c *Client) call(ctx context.Context, method, path string, q url.Values, out any) error {
	resp, err := c.do(ctx, method, path, q, nil)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(io.LimitReader(resp.Body, answerMax))
	if err != nil {
		return fmt.Errorf("read answer of %s: %w", c.Address, err)
	}
	if out == nil {
		return nil
	}
	if err := json.Unmarshal(b, out); err != nil {
		return fmt.Errorf("decode answer of %s: %w", c.Address, err)
	}
	return nil
}

// do sends a request to a path that is escaped already.
func (c *Client) do(ctx context.Context, method, path string, q url.Values, body io.Reader) (*http.Response, error) {
	u := "http://" + c.Address + path
	if len(q) > 0 {
		u += "?" + q.Encode()
	}
	req, err := http.NewRequestWithContext(ctx, method, u, body)
	if err != nil {
		return nil, fmt.Errorf("ask node at %s: %w", c.Address, err)
	}
	if req.URL.Host != c.Address { // a discovered address must not change the path
		return nil, fmt.Errorf("admin address %q is not host:port", c.Address)
	}
	if body != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	resp, err := cmp.Or(c.HTTP, anonymousClient).Do(req)
	if u, ok := errors.AsType[*url.Error](err); ok {
		err = u.Err // it names the address once more
	}
	if errors.Is(err, ErrCredentialsWithheld) {
		return nil, err
	}
	if errors.Is(err, http.ErrSchemeMismatch) {
		err = errors.New("it speaks no TLS: ask with --zk in place of --cluster, and without --ca")
	}
	if err != nil {
		return nil, fmt.Errorf("ask node at %s: %w", c.Address, err)
	}
	if resp.StatusCode/100 == 2 {
		return resp, nil
	}
	defer resp.Body.Close()
	b, _ := io.ReadAll(io.LimitReader(resp.Body, 64<<10))
	var e Error
	if json.Unmarshal(b, &e) != nil || e.Message == "" {
		e.Message = string(bytes.TrimSpace(b))
		if resp.StatusCode == http.StatusNotFound {
			e.Message = "it does not know this command: upgrade it, if it runs an older version"
		}
	}
	if e.Code == CodeNotNow {
		return nil, fmt.Errorf("node at %s %w: %s", c.Address, ErrNotNow, e.Message)
	}
	if resp.StatusCode == http.StatusUnauthorized || resp.StatusCode == http.StatusForbidden || e.Message == SpeaksTLS {
		return nil, fmt.Errorf("node at %s %w: %s (%s)", c.Address, ErrDenied, e.Message, resp.Status)
	}
	return nil, fmt.Errorf("node at %s refused: %s (%s)", c.Address, e.Message, resp.Status)
}
