package tui

import (
	"context"
	"fmt"
	"math/rand/v2"
	"reflect"
	"regexp"
	"runtime/metrics"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	tea "github.com/charmbracelet/bubbletea"
	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/adminapi"
	"baton/node/pkg/escape"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/page/pagetest"
	"baton/tui/style"
	"baton/tui/tuitest"
)

// hostileTexts are the names, headers and bodies with which FuzzScreens starts.
var hostileTexts = []string{
	"\x1b[2J\x1b]0;title\x07\x1b[41m\u009b31m\u202e\r\n\x00\xff",
	strings.Repeat("[", 4000) + strings.Repeat("]", 4000),
	strings.Repeat("[", 19) + strings.Repeat("1,", 4000) + "1" + strings.Repeat("]", 19),
	strings.Repeat("x", 1<<16),
	strings.Repeat("長 \n", 2000),
	"e" + strings.Repeat("\u0301", 4000),
	strings.Repeat("👩\u200d", 1000) + strings.Repeat("\u1100", 1000),
	"\u0301\u200dمی\u200cخواهم ❤\ufe0f 🇩🇪\u0600",
}

// injector writes a hostile text into random strings of a value, including fields added later.
type injector struct {
	*rand.Rand
	text string
}

// nodeID matches the node IDs of the test snapshots. They are kept, because the parts of a snapshot
// refer to each other by ID.
var nodeID = regexp.MustCompile(`^n\d$`)

func (in injector) inject(v reflect.Value) {
	switch v.Kind() {
	case reflect.String:
		if in.IntN(3) == 0 && !nodeID.MatchString(v.String()) {
			v.SetString(in.text)
		}
	case reflect.Pointer:
		if !v.IsNil() {
			in.inject(v.Elem())
		}
	case reflect.Struct:
		for _, field := range v.Fields() {
			if field.CanSet() {
				in.inject(field)
			}
		}
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			in.inject(v.Index(i))
		}
	}
}

// hostileQueues is a fake whose results contain a hostile text. Like [data.Source], it escapes
// only the connections.
type hostileQueues struct {
	*pagetest.Queues
	text string
	seed uint64
}

func (q hostileQueues) Browse(ctx context.Context, queue string, b adminapi.Browse) (adminapi.Page, error) {
	p, err := new(pagetest.Queues).Browse(ctx, queue, b)
	for i := range p.Messages {
		m := &p.Messages[i]
		m.ID = q.text
		m.Text = q.text[:min(len(q.text), max(b.Body, 0))]
		m.Headers = slices.Repeat([]adminapi.Header{{Name: "a", Value: "b"}}, 5000*(i%2))
		for _, name := range []string{q.text, "original-destination", "dlqDeliveryFailureCause"} {
			m.Headers = append(m.Headers, adminapi.Header{Name: name, Value: q.text})
		}
	}
	return p, err
}

func (q hostileQueues) Connections(ctx context.Context, queue string) ([]adminapi.Connection, error) {
	list, err := new(pagetest.Queues).Connections(ctx, queue)
	injector{rand.New(rand.NewPCG(q.seed, 2)), data.Sanitized(q.text)}.inject(reflect.ValueOf(list))
	return list, err
}

func (q hostileQueues) Topics(ctx context.Context) ([]adminapi.Topic, error) {
	list, err := new(pagetest.Queues).Topics(ctx)
	injector{rand.New(rand.NewPCG(q.seed, 3)), q.text}.inject(reflect.ValueOf(list))
	return list, err
}

// maxFrameAllocation bounds the memory that one frame may allocate. Unlike the frame time, it does
// not depend on the load of the machine.
const maxFrameAllocation = 32 << 20

func allocatedBytes() uint64 {
	sample := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

// FuzzScreens opens every registered screen with hostile text from the cluster, and then sends random
// keys, clicks and sizes. The seed also selects the screen's noun. Every frame must be safe and of
// bounded cost.
func FuzzScreens(f *testing.F) {
	for i := 0; i < len(hostileTexts); i += max(batontest.Stride(7), batontest.ExhaustiveStride(3)) {
		f.Add(hostileTexts[i], uint64(i))
	}
	f.Fuzz(func(t *testing.T, text string, seed uint64) {
		r := rand.New(rand.NewPCG(seed, 1))
		for _, screen := range screens {
			views := append([]string{""}, screen.Nouns...)
			fuzzView(t, r, text, page.Link{Screen: screen.Name, View: views[seed%uint64(len(views))]})
		}
		fuzzView(t, r, text, page.Link{Screen: page.QueueScreen, Item: "orders"})
		fuzzView(t, r, text, page.Link{Screen: page.QueueScreen, Item: "DLQ"})
	})
}

func fuzzView(t *testing.T, r *rand.Rand, text string, link page.Link) {
	states := tuitest.States()
	state := states[r.IntN(len(states))]
	snap := state.Snap
	injector{r, data.Sanitized(text)}.inject(reflect.ValueOf(snap))
	snap.Derive()
	cfg := Config{
		Theme:  style.New(style.Level(r.IntN(3)), false, r.IntN(4) == 0),
		Queues: hostileQueues{&pagetest.Queues{}, text, r.Uint64()},
	}
	m := startModelWith(screens, cfg, snap, 80, 24)
	if open := m.ctx.Open(link); open != nil {
		deliver(t, m, tea.BatchMsg{open})
	}
	sizes := []int{0, 1, 7, 24, 30, 40, 80, 80, 140, 140, 65535}
	steps := []string{state.Name, link.Screen, link.View}
	for range 8 {
		m.View() // the first frame of a snapshot also runs the election simulations
		before := allocatedBytes()
		frame := m.View()
		require.Less(t, allocatedBytes()-before, uint64(maxFrameAllocation), "%.30q", steps)
		requireSafeFrame(t, fmt.Sprintf("%.30q", steps), m, frame)

		var msg tea.Msg
		switch r.IntN(8) {
		case 0, 1:
			msg = tea.WindowSizeMsg{Width: sizes[r.IntN(len(sizes))], Height: sizes[r.IntN(len(sizes))]}
		case 2:
			msg = tea.MouseMsg{
				X:      r.IntN(m.w),
				Y:      r.IntN(m.h),
				Button: tea.MouseButton(r.IntN(6)),
				Action: tea.MouseActionPress,
			}
		case 3:
			msg = tea.KeyMsg{Type: tea.KeyRunes, Runes: []rune(text), Paste: true}
		default:
			keys := []string{"enter", "enter", "down", "down", "right", "/", ":", "i", "x"}
			for _, b := range m.router.localKeys() {
				keys = append(keys, b.Keys...)
			}
			msg = pagetest.Key(keys[r.IntN(len(keys))])
		}
		steps = append(steps, fmt.Sprint(msg))
		deliver(t, m, msg)
	}
}

// requireSafeFrame checks that a frame fits the terminal, and that it contains no control characters
// except line feeds and the theme's colors.
func requireSafeFrame(t *testing.T, what string, m *Model, frame string) {
	t.Helper()
	requireFits(t, what, strings.Split(frame, "\n"), m.w, m.h)
	require.True(t, utf8.ValidString(frame), what)
	require.NotContains(t, frame, "\x1b[41m", "%s: a color from a client", what)
	for i, r := range frame {
		if escape.IsUnsafe(r) && r != '\n' && !strings.HasPrefix(strings.TrimLeft(frame[i:], "\x1b[0123456789;"), "m") {
			t.Fatalf("%s: %U reached the terminal", what, r)
		}
	}
}
