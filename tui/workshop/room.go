package workshop

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"baton/demo/lesson"
	"baton/tui"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/serve"
)

// Source is the data source of a seat's cluster.
type Source interface {
	tui.Source
	Snapshot() *data.Snapshot
}

// Cluster is the demo cluster of one seat.
type Cluster struct {
	Source   Source
	Queues   page.Queues
	Lessons  page.LessonRunner
	CLI      data.CLI
	BasePort int
	// Start starts the nodes and the load generator, and waits until the start has succeeded or failed.
	Start func() error
	// Handout returns the report of the cluster's lessons and failovers in Markdown.
	Handout func() string
	// Snapshot returns the state of the seat's cluster, even while Source shows a lesson's own cluster.
	Snapshot func() *data.Snapshot
	// Close saves the handout, stops the cluster and releases its resources.
	Close func() error
}

// Seat is the state of one participant's cluster.
type Seat struct {
	Number    int
	Login     string // name of the participant; "" if the seat is free
	Connected bool   // the participant has an open console
	BasePort  int
	Problem   string         // latest failure, such as a failed start or recording; "" if none
	Snapshot  *data.Snapshot // latest snapshot; nil before the first one
	// Scorecard must receive the results of the cluster's lessons. It outlasts the cluster and the seat.
	Scorecard *lesson.Scorecard
}

// RoomConfig configures a [Room]. All fields are required.
type RoomConfig struct {
	Seats    int    // initial number of seats
	ScoreDir string // directory for the file with the scores; the room creates it if necessary
	// Open creates the cluster of a seat. It is never called concurrently. The room cancels ctx before
	// it closes the cluster. The cluster may call warn at any time to report a failure.
	Open func(ctx context.Context, seat Seat, warn func(error)) (*Cluster, error)
	// CheckSeats returns an error if the machine cannot run the given number of seats.
	CheckSeats func(seats int) error
}

// Room assigns seats to SSH users and owns their clusters. It is safe for concurrent use.
type Room struct {
	cfg RoomConfig

	assignMu sync.Mutex // assignMu serializes the operations that open or close clusters, and guards closed
	closed   bool

	scoreFile  scoreFile // its mutex is locked before mu
	startSaver sync.Once
	stopSaver  chan struct{}
	saver      sync.WaitGroup

	mu       sync.Mutex  // mu guards the fields below and the mutable fields of all occupants
	seats    []*occupant // occupant of each seat; nil if the seat is free
	finished []Seat      // final state of each closed cluster
	assigned assignment

	participants []participant // in the order of their first login
	saveErr      error         // result of the latest attempt to save the scores
}

// occupant is a participant with a running cluster.
type occupant struct {
	user    serve.User
	cluster *Cluster
	hub     *tui.Hub
	cancel  context.CancelFunc
	wg      sync.WaitGroup

	seat    Seat     // guarded by Room.mu
	session *session // open console, or nil; guarded by Room.mu
}

// session is the open console of a participant.
type session struct {
	notices    tui.Notices
	disconnect func(cause error)
}

// Causes that end a participant's console. The participant sees the text.
var (
	errTakenOver = errors.New("your seat was opened in another session")
	errFreed     = errors.New("the trainer freed your seat")
)

// NewRoom returns a room with free seats, numbered from 1. The caller must close it.
func NewRoom(cfg RoomConfig) *Room {
	return &Room{cfg: cfg, seats: make([]*occupant, cfg.Seats), stopSaver: make(chan struct{})}
}

// Join implements [serve.Seats]. A new user gets the first free seat. A returning user takes over the
// old seat, and the previous console is disconnected. One key holds one seat, which keeps its first name.
func (r *Room) Join(user serve.User, disconnect func(cause error)) (cfg tui.Config, leave func(), err error) {
	r.assignMu.Lock()
	defer r.assignMu.Unlock()
	o, err := r.findOccupant(user)
	if o == nil && err == nil {
		o, err = r.occupyFreeSeat(user)
	}
	if err != nil {
		return cfg, nil, err
	}
	s := &session{tui.NewNotices(), disconnect}
	r.mu.Lock()
	defer r.mu.Unlock()
	o.disconnectLocked(errTakenOver)
	o.session = s
	if o.seat.Problem != "" {
		s.notices.Post(tui.Notice{Text: o.seat.Problem, IsError: true})
	}
	cfg = o.consoleConfig(s)
	leave = func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if o.session == s {
			o.session = nil
		}
	}
	return cfg, leave, nil
}

// consoleConfig returns the configuration of the occupant's console for the session s. The caller must hold
// Room.mu.
func (o *occupant) consoleConfig(s *session) tui.Config {
	c := o.cluster
	return tui.Config{
		Source:      o.hub.Console(),
		Cluster:     o.seat.Title(),
		Launched:    true,
		KeepRunning: true,
		CLI:         c.CLI,
		Queues:      c.Queues,
		Lesson:      c.Lessons,
		Notices:     s.notices,
	}
}

// Handout implements [serve.Seats].
func (r *Room) Handout(user serve.User) (string, error) {
	o, err := r.findOccupant(user)
	if err != nil {
		return "", err
	}
	if o == nil {
		return "", fmt.Errorf("%s has no seat; log in with the name that you used before", user.Name)
	}
	return o.cluster.Handout(), nil
}

// Title returns the name of the seat's cluster in the console and in the handout.
func (s Seat) Title() string { return fmt.Sprintf("seat %d %s", s.Number, s.Login) }

// occupants returns the occupants of the taken seats, in order.
func (r *Room) occupants() []*occupant {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(r.seats), func(o *occupant) bool { return o == nil })
}

// findOccupant returns the user's occupant, or nil. If the user has no seat, it returns an error if
// another participant uses the login.
func (r *Room) findOccupant(user serve.User) (*occupant, error) {
	occupants := r.occupants()
	for _, o := range occupants {
		if o.user.ID() == user.ID() {
			return o, nil
		}
	}
	loginTaken := slices.ContainsFunc(occupants, func(o *occupant) bool { return o.user.Login == user.Login })
	if loginTaken {
		return nil, fmt.Errorf("a participant with another SSH key uses the name %s; "+
			"log in with a different name, or ask the trainer to free that seat; "+
			"if it is your seat, select your earlier key with: ssh -o IdentitiesOnly=yes -i KEY", user.Name)
	}
	return nil, nil
}

// occupyFreeSeat gives the user the first free seat. The caller must hold r.assignMu.
func (r *Room) occupyFreeSeat(user serve.User) (*occupant, error) {
	r.mu.Lock()
	free := slices.Index(r.seats, nil)
	total := len(r.seats)
	r.mu.Unlock()
	if free < 0 {
		return nil, fmt.Errorf("all %d seats are taken; ask the trainer to add or free a seat, and log in again", total)
	}
	return r.occupySeat(free+1, user) // seats are numbered from 1
}

// occupySeat starts a cluster for the user. The caller must hold r.assignMu.
func (r *Room) occupySeat(number int, user serve.User) (*occupant, error) {
	if r.closed {
		return nil, errors.New("the workshop has ended")
	}
	ctx, cancel := context.WithCancel(context.Background())
	o := &occupant{user: user, cancel: cancel, seat: Seat{Number: number, Login: user.Name}}
	o.seat.Scorecard = r.scorecardOf(user, number)
	r.startSaver.Do(func() { r.saver.Go(r.runScoreSaver) })
	warn := func(err error) {
		r.mu.Lock()
		o.seat.Problem = err.Error()
		r.mu.Unlock()
		r.notify(o, tui.Notice{Text: err.Error(), IsError: true})
	}
	c, err := r.cfg.Open(ctx, o.seat, warn)
	if err != nil {
		cancel()
		return nil, fmt.Errorf("cannot create a cluster: %w", err)
	}
	o.cluster = c
	o.startCluster(ctx, warn)

	r.mu.Lock()
	defer r.mu.Unlock()
	o.seat.BasePort = c.BasePort
	r.seats[number-1] = o
	return o, nil
}

// startCluster starts the occupant's cluster and the hub that publishes its snapshots, both in the background.
// It passes a start error to warn, unless ctx is done.
func (o *occupant) startCluster(ctx context.Context, warn func(error)) {
	c := o.cluster
	o.hub = tui.NewHub(c.Source)
	o.wg.Go(func() { _ = o.hub.Run(ctx, func(*data.Snapshot) {}) }) // returns when ctx is canceled
	o.wg.Go(func() {
		err := c.Start()
		if err != nil && ctx.Err() == nil {
			warn(err)
		}
	})
}

// vacateSeat ends the occupant's console with the given cause, and closes the cluster. The seat is
// free afterwards, even if there is an error. The caller must hold r.assignMu.
func (r *Room) vacateSeat(o *occupant, cause error) error {
	snapshot := o.cluster.Snapshot()
	r.mu.Lock()
	o.disconnectLocked(cause)
	final := o.stateLocked()
	final.Snapshot = snapshot
	r.finished = append(r.finished, final)
	r.seats[o.seat.Number-1] = nil
	r.mu.Unlock()
	o.cancel()
	o.wg.Wait()
	return o.cluster.Close()
}

func (o *occupant) disconnectLocked(cause error) {
	if o.session != nil {
		o.session.disconnect(cause)
		o.session = nil
	}
}

func (o *occupant) stateLocked() Seat {
	s := o.seat
	s.Connected = o.session != nil
	s.Snapshot = o.hub.Last()
	return s
}

// notify shows a notice on the occupant's console, if it is open.
func (r *Room) notify(o *occupant, n tui.Notice) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if o.session != nil {
		o.session.notices.Post(n)
	}
}

// Seats returns the current state of all seats, ordered by number.
func (r *Room) Seats() []Seat {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := make([]Seat, len(r.seats))
	for i, o := range r.seats {
		if o == nil {
			out[i] = Seat{Number: i + 1} // a free seat
		} else {
			out[i] = o.stateLocked()
		}
	}
	return out
}

// occupantOf returns the occupant of a seat. It returns an error if the seat has been freed or given
// to another participant since s was read.
func (r *Room) occupantOf(s Seat) (*occupant, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if o := r.seats[s.Number-1]; o != nil && o.seat.Login == s.Login {
		return o, nil
	}
	return nil, fmt.Errorf("%s no longer has seat %d", s.Login, s.Number)
}

// AddSeat adds a free seat and returns its number.
func (r *Room) AddSeat() (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.cfg.CheckSeats(len(r.seats) + 1); err != nil {
		return 0, fmt.Errorf("cannot add a seat: %w", err)
	}
	r.seats = append(r.seats, nil)
	return len(r.seats), nil
}

// FreeSeat disconnects the participant and deletes the seat's cluster.
func (r *Room) FreeSeat(s Seat) error {
	r.assignMu.Lock()
	defer r.assignMu.Unlock()
	o, err := r.occupantOf(s)
	if err != nil {
		return err
	}
	return r.vacateSeat(o, errFreed)
}

// ResetSeat replaces the seat's cluster with a new one. An open console switches to the new cluster.
func (r *Room) ResetSeat(s Seat) error {
	r.assignMu.Lock()
	defer r.assignMu.Unlock()
	o, err := r.occupantOf(s)
	if err != nil {
		return err
	}
	closeErr := r.vacateSeat(o, serve.ErrRejoin)
	_, err = r.occupySeat(s.Number, o.user)
	return errors.Join(closeErr, err)
}

// WatchConfig returns the configuration of a read-only console for a seat.
func (r *Room) WatchConfig(s Seat) (tui.Config, error) {
	o, err := r.occupantOf(s)
	if err != nil {
		return tui.Config{}, err
	}
	notices := tui.NewNotices()
	notices.Post(tui.Notice{Text: "watching " + s.Title() + "; press q to return to the seats"})
	return tui.Config{
		Source:         o.hub.Viewer(),
		Cluster:        s.Title(),
		Launched:       true,
		KeepRunning:    true,
		CLI:            o.cluster.CLI,
		Notices:        notices,
		ReadOnly:       true,
		ReadOnlyReason: "you are watching this seat; press q to return to the seats",
	}, nil
}

// Close stops all clusters concurrently and waits for them. It returns the final state of every
// cluster that the room has run, ordered by seat number. The caller must then call [Room.SaveScores], because
// the end of a lesson can change a score.
func (r *Room) Close() ([]Seat, error) {
	r.assignMu.Lock()
	defer r.assignMu.Unlock()
	if !r.closed {
		close(r.stopSaver)
	}
	r.closed = true
	defer r.saver.Wait()
	all := r.occupants()
	errs := forEach(all, func(o *occupant) error { return r.vacateSeat(o, context.Canceled) })
	slices.SortStableFunc(r.finished, func(a, b Seat) int { return a.Number - b.Number })
	return r.finished, errors.Join(errs...)
}

// forEach calls f concurrently for every occupant, and returns the results in the same order.
func forEach[T any](all []*occupant, f func(*occupant) T) []T {
	results := make([]T, len(all))
	var wg sync.WaitGroup
	for i, o := range all {
		wg.Go(func() { results[i] = f(o) })
	}
	wg.Wait()
	return results
}
