package record

import (
	"slices"
	"sort"
	"time"

	"baton/node/admin/failover"
	"baton/tui/data"
)

// Frames are snapshots in the order of their time, at least one.
type Frames interface {
	Len() int
	Begin() time.Time         // of the first
	Time(i int) time.Duration // since the first
	EventsBy(i int) uint64    // how many events there were by then
	Snapshot(i int) (*data.Snapshot, error)
}

// Film shows frames at any speed. Played slowly it shows what lies between two
// frames, too: see Moment. It is not safe for concurrent use; Player is.
type Film struct {
	frames Frames
	file   string
	torn   bool

	frame   int
	within  time.Duration // since that frame
	playing bool
	speed   float64
	again   []stretch // of a failover that is played again, nil if none is
	lens    lens
}

// Bounds of a film's speed, in seconds of the run per second of the screen.
const (
	SpeedLeast = 0.001
	SpeedMost  = 30
)

// speeds are those that Faster goes through.
var speeds = []float64{SpeedLeast, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.25, 0.5, 1, 2, 5, 10, SpeedMost}

const (
	frameLeast = 40 * time.Millisecond // a terminal shows no more
	gapMost    = 5 * time.Second       // shown of a time without frames: a machine that slept
)

// NewFilm plays frames from the first on, as fast as they were taken.
func NewFilm(frames Frames) *Film { return &Film{frames: frames, speed: 1, playing: true} }

func (f *Film) last() int { return f.frames.Len() - 1 }

func (f *Film) now() time.Duration { return f.frames.Time(f.frame) + f.within }

// between says that something happened after the frame and before the next one
// that is worth to be shown at this speed.
func (f *Film) between() bool {
	speed, _ := f.pace()
	return speed < 1 && f.frames.EventsBy(f.heard()) > f.frames.EventsBy(f.frame)
}

// heardBy is how long after something happened the console may hear of it.
const heardBy = 250 * time.Millisecond

// heard is a frame by which the console had heard of all that happened up to now.
func (f *Film) heard() int {
	by := f.now() + heardBy
	n := min(f.frame+1, f.last())
	for n < f.last() && f.frames.Time(n) < by {
		n++
	}
	return n
}

// pace is the speed now, and the time since the first frame up to which it holds.
func (f *Film) pace() (speed float64, until time.Duration) {
	for i, s := range f.again {
		if f.now() < s.end || i == len(f.again)-1 {
			return s.speed, s.end
		}
	}
	return f.speed, f.frames.Time(f.last())
}

// Advance goes on by a time of the screen.
func (f *Film) Advance(by time.Duration) {
	if !f.playing {
		return
	}
	speed, until := f.pace()
	to := f.now() + time.Duration(float64(by)*speed)
	if f.frame < f.last() && f.within <= gapMost && to-f.frames.Time(f.frame) > gapMost {
		to = max(to, f.frames.Time(f.frame+1))
	}
	f.goTo(min(to, until))
	if f.frame == f.last() || f.again != nil && f.now() >= f.again[len(f.again)-1].end {
		f.playing = false
	}
}

// Wait is how long the screen stays as it is.
func (f *Film) Wait() time.Duration {
	switch speed, _ := f.pace(); {
	case !f.playing || f.frame == f.last():
		return time.Hour
	case f.between():
		return frameLeast
	default:
		rest := min(f.frames.Time(f.frame+1)-f.now(), gapMost)
		return max(frameLeast, time.Duration(float64(rest)/speed)+time.Millisecond)
	}
}

// goTo moves to a time since the first frame.
func (f *Film) goTo(t time.Duration) {
	t = max(0, min(t, f.frames.Time(f.last())))
	f.frame = max(0, sort.Search(f.frames.Len(), func(i int) bool { return f.frames.Time(i) > t })-1)
	f.within = t - f.frames.Time(f.frame)
}

func (f *Film) hold(frame int) {
	f.frame, f.within, f.playing, f.again = max(0, min(frame, f.last())), 0, false, nil
}

// Toggle plays or holds; at the end it begins anew.
func (f *Film) Toggle() {
	switch {
	case f.playing:
	case f.frame == f.last():
		f.frame, f.within = 0, 0
	case f.again != nil && f.now() >= f.again[len(f.again)-1].end:
		f.again = nil // it was shown: what follows is played as before
	}
	f.playing = !f.playing
}

// Step moves by frames and holds.
func (f *Film) Step(frames int) { f.hold(f.frame + frames) }

// Event moves to the next frame that brought an event, or the one before, and holds.
func (f *Film) Event(step int) {
	f.playing = false
	for i := f.frame + step; i > 0 && i <= f.last(); i += step {
		if f.frames.EventsBy(i) > f.frames.EventsBy(i-1) {
			f.hold(i)
			return
		}
	}
}

// Skip moves by time.
func (f *Film) Skip(d time.Duration) { f.goTo(f.now() + d) }

// Seek moves to a time since the first frame.
func (f *Film) Seek(t time.Duration) { f.goTo(t) }

// SetSpeed plays at a speed between SpeedLeast and SpeedMost.
func (f *Film) SetSpeed(speed float64) {
	f.speed, f.again = max(SpeedLeast, min(speed, SpeedMost)), nil
}

// Faster goes to the next of the usual speeds, or with -1 to the one below.
func (f *Film) Faster(step int) {
	speed, _ := f.pace()
	if step < 0 {
		for i := len(speeds) - 1; i >= 0; i-- {
			if speeds[i] < speed {
				f.SetSpeed(speeds[i])
				return
			}
		}
		return
	}
	for _, s := range speeds {
		if s > speed {
			f.SetSpeed(s)
			return
		}
	}
}

// Again plays a failover in ten seconds, each of its phases long enough to be
// read about, and holds when it is over.
func (f *Film) Again(r failover.Run) {
	fault := r.Fault.Sub(f.frames.Begin())
	begin, all := stretches(r, fault)
	f.again, f.playing = all, true
	f.goTo(begin)
}

// stretch is a part of a film with a speed of its own.
type stretch struct {
	end   time.Duration // since the first frame
	speed float64
}

// How long a failover takes when it is played again, and each phase at least.
const (
	againFor = 10 * time.Second
	phaseFor = 1300 * time.Millisecond
)

// stretches shares againFor among the phases of a failover: each has phaseFor,
// and what is left is shared by how long they took. The first stretch is a
// moment before the fault.
func stretches(r failover.Run, fault time.Duration) (begin time.Duration, out []stretch) {
	ends := []time.Duration{0}
	for _, p := range r.Phases() {
		if p.At > ends[len(ends)-1] {
			ends = append(ends, p.At)
		}
	}
	total := ends[len(ends)-1]
	lead := max(time.Millisecond, min(total/8, 250*time.Millisecond))
	out = append(out, stretch{fault, float64(lead) / float64(phaseFor)})
	spare := float64(againFor - phaseFor*time.Duration(len(ends)))
	for i := 1; i < len(ends); i++ {
		took := float64(ends[i] - ends[i-1])
		out = append(out, stretch{fault + ends[i], took / (float64(phaseFor) + spare*took/float64(total))})
	}
	return fault - lead, out
}

// spot is where a film stands.
type spot struct {
	frame   int
	at      time.Time
	between bool // show the moment, not the frame
	heard   int  // frame that knows of it
	player  data.Player
}

func (f *Film) spot() spot {
	speed, _ := f.pace()
	return spot{frame: f.frame, at: f.frames.Begin().Add(f.now()), between: f.within > 0 && f.between(), heard: f.heard(),
		player: data.Player{File: f.file, At: f.now(), Length: f.frames.Time(f.last()), Frame: f.frame, Frames: f.frames.Len(),
			Playing: f.playing, Speed: speed, Torn: f.torn}}
}

// Show is what the film shows now. Its Player says where that is.
func (f *Film) Show() (*data.Snapshot, error) { return f.lens.show(f.frames, f.spot()) }

// lens keeps the frames around a spot: a recording is read forwards.
type lens struct {
	from int
	held []*data.Snapshot // from that frame on
}

func (l *lens) frame(frames Frames, i int) (*data.Snapshot, error) {
	for n := l.from + len(l.held); n <= i; n++ {
		s, err := frames.Snapshot(n)
		if err != nil {
			return nil, err
		}
		l.held = append(l.held, s)
	}
	return l.held[i-l.from], nil
}

func (l *lens) show(frames Frames, at spot) (*data.Snapshot, error) {
	if at.frame < l.from || at.frame > l.from+len(l.held) {
		l.from, l.held = at.frame, nil
	}
	before, err := l.frame(frames, at.frame)
	if err != nil {
		return nil, err
	}
	l.from, l.held = at.frame, slices.Clone(l.held[at.frame-l.from:])
	shown := *before
	if at.between {
		after, err := l.frame(frames, at.heard)
		if err != nil {
			return nil, err
		}
		shown = *Moment(before, after, at.at)
	}
	shown.Player = &at.player
	return &shown, nil
}
