package record

import (
	"slices"
	"sort"
	"time"

	"baton/node/admin/failover"
	"baton/tui/data"
)

// Frames is a non-empty sequence of snapshots in time order.
type Frames interface {
	Len() int
	Begin() time.Time         // time of the first frame
	Time(i int) time.Duration // offset of frame i from the first frame
	EventsBy(i int) uint64    // number of events up to and including frame i
	Snapshot(i int) (*data.Snapshot, error)
}

// Playback plays frames at a variable speed. In slow motion it uses [Interpolate] to show the
// states between frames. It is not safe for concurrent use; use a [Player] for that.
type Film struct {
	frames Frames
	file   string
	torn   bool

	frame   int
	within  time.Duration // offset from the current frame
	playing bool
	speed   float64
	again   []stretch // segments of the failover replay; nil if none is active
	lens    lens
}

// Limits of the playback speed, as multiples of real time.
const (
	SpeedLeast = 0.001
	SpeedMost  = 30
)

// speeds lists the presets for StepSpeed.
var speeds = []float64{SpeedLeast, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.25, 0.5, 1, 2, 5, 10, SpeedMost}

const (
	frameLeast = 40 * time.Millisecond // limits the display to 25 frames per second
	gapMost    = 5 * time.Second       // longer gaps between frames are skipped
)

// NewPlayback returns a Playback that plays from the first frame at real-time speed.
func NewFilm(frames Frames) *Film { return &Film{frames: frames, speed: 1, playing: true} }

func (f *Film) last() int { return f.frames.Len() - 1 }

func (f *Film) now() time.Duration { return f.frames.Time(f.frame) + f.within }

// shouldInterpolate reports whether playback is in slow motion and events occurred shortly after
// the current frame.
func (f *Film) between() bool {
	speed, _ := f.pace()
	return speed < 1 && f.frames.EventsBy(f.heard()) > f.frames.EventsBy(f.frame)
}

// maxEventDelay is the longest expected time for an event to reach the console.
const heardBy = 250 * time.Millisecond

// lookaheadFrame returns the first later frame that contains all events up to the playback
// position.
func (f *Film) heard() int {
	by := f.now() + heardBy
	n := min(f.frame+1, f.last())
	for n < f.last() && f.frames.Time(n) < by {
		n++
	}
	return n
}

// currentSpeed returns the current speed and the offset from the first frame at which that speed
// ends.
func (f *Film) pace() (speed float64, until time.Duration) {
	for i, s := range f.again {
		if f.now() < s.end || i == len(f.again)-1 {
			return s.speed, s.end
		}
	}
	return f.speed, f.frames.Time(f.last())
}

// Advance moves the playback forward by an amount of wall-clock time, scaled by the speed. It does
// nothing while playback is paused.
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

// NextUpdate returns the wall-clock time until the displayed snapshot changes.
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

// goTo moves to an offset from the first frame, clamped to the recording.
func (f *Film) goTo(t time.Duration) {
	t = max(0, min(t, f.frames.Time(f.last())))
	f.frame = max(0, sort.Search(f.frames.Len(), func(i int) bool { return f.frames.Time(i) > t })-1)
	f.within = t - f.frames.Time(f.frame)
}

func (f *Film) hold(frame int) {
	f.frame, f.within, f.playing, f.again = max(0, min(frame, f.last())), 0, false, nil
}

// Toggle pauses or resumes playback. At the last frame it restarts from the beginning.
func (f *Film) Toggle() {
	switch {
	case f.playing:
	case f.frame == f.last():
		f.frame, f.within = 0, 0
	case f.again != nil && f.now() >= f.again[len(f.again)-1].end:
		f.again = nil // the failover replay has ended; resume at normal speed
	}
	f.playing = !f.playing
}

// Step moves by a number of frames and pauses.
func (f *Film) Step(frames int) { f.hold(f.frame + frames) }

// StepEvent moves to the next (step 1) or previous (step -1) frame that has a new event, and
// pauses.
func (f *Film) Event(step int) {
	f.playing = false
	for i := f.frame + step; i > 0 && i <= f.last(); i += step {
		if f.frames.EventsBy(i) > f.frames.EventsBy(i-1) {
			f.hold(i)
			return
		}
	}
}

// Skip moves the position by d, which may be negative.
func (f *Film) Skip(d time.Duration) { f.goTo(f.now() + d) }

// Seek moves to an offset from the first frame.
func (f *Film) Seek(t time.Duration) { f.goTo(t) }

// SetSpeed sets the speed, clamped to the range from [MinSpeed] to [MaxSpeed]. It ends a failover
// replay.
func (f *Film) SetSpeed(speed float64) {
	f.speed, f.again = max(SpeedLeast, min(speed, SpeedMost)), nil
}

// StepSpeed selects the next faster preset speed, or the next slower preset if step is negative.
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

// ReplayFailover plays a failover in slow motion over ten seconds and then pauses. Each phase stays
// on screen long enough to read.
func (f *Film) Again(r failover.Run) {
	fault := r.Fault.Sub(f.frames.Begin())
	begin, all := stretches(r, fault)
	f.again, f.playing = all, true
	f.goTo(begin)
}

// segment is a time range of a failover replay that has its own speed.
type stretch struct {
	end   time.Duration // offset from the first frame
	speed float64
}

// Screen time of a whole failover replay, and minimum screen time of each phase.
const (
	againFor = 10 * time.Second
	phaseFor = 1300 * time.Millisecond
)

// replaySegments divides replayDuration among the phases of a failover. Each phase gets
// minPhaseDuration plus a share of the remainder in proportion to its real length. The first
// segment shows the moment before the fault.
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

// position identifies the snapshot that a Playback displays.
type spot struct {
	frame   int
	at      time.Time
	between bool // show an interpolated state instead of the frame
	heard   int  // later frame that supplies the events for interpolation
	player  data.Player
}

func (f *Film) spot() spot {
	speed, _ := f.pace()
	return spot{frame: f.frame, at: f.frames.Begin().Add(f.now()), between: f.within > 0 && f.between(), heard: f.heard(),
		player: data.Player{File: f.file, At: f.now(), Length: f.frames.Time(f.last()), Frame: f.frame, Frames: f.frames.Len(),
			Playing: f.playing, Speed: speed, Torn: f.torn}}
}

// Current returns the snapshot at the playback position, with its Playback field set.
func (f *Film) Show() (*data.Snapshot, error) { return f.lens.show(f.frames, f.spot()) }

// frameCache keeps the decoded frames from the playback position onward, because seeking backward
// in a recording is expensive.
type lens struct {
	from int
	held []*data.Snapshot // consecutive frames, starting at index from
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
