package record

import (
	"context"
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"baton/tui/component"
	"baton/tui/data"
)

// Player is a source that shows a recording instead of a cluster. Change
// may be called from any goroutine and never blocks.
type Player struct {
	rec  *Recording
	wake chan struct{}

	mu struct {
		sync.Mutex
		film  *Film
		since time.Time // up to which the film has advanced
	}
}

// NewPlayer shows a recording from its first frame on.
func NewPlayer(r *Recording) *Player {
	p := &Player{rec: r, wake: make(chan struct{}, 1)}
	p.mu.film, p.mu.since = NewFilm(r), time.Now()
	p.mu.film.file, p.mu.film.torn = component.Clean(filepath.Base(r.Path)), r.Torn
	return p
}

// Run implements the console's source: it publishes frames as their time comes.
func (p *Player) Run(ctx context.Context, publish func(*data.Snapshot)) error {
	var shown spot
	var through lens
	for {
		at, wait := p.advance()
		if at != shown {
			s, err := through.show(p.rec, at)
			if err != nil {
				return err
			}
			shown = at
			publish(s)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-p.wake:
		case <-time.After(wait):
		}
	}
}

// advance brings the film to now, and says how long it stays there.
func (p *Player) advance() (spot, time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	p.mu.film.Advance(now.Sub(p.mu.since))
	p.mu.since = now
	return p.mu.film.spot(), p.mu.film.Wait()
}

// Change does something to the film that plays: holds it, moves in it and the like.
func (p *Player) Change(f func(*Film)) {
	p.advance()
	p.mu.Lock()
	f(p.mu.film)
	p.mu.Unlock()
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// Can implements the console's source.
func (p *Player) Can(string) (bool, string) { return false, "a recording: what happened is done" }

// Do implements the console's source.
func (p *Player) Do(_ context.Context, action, node string) error {
	return fmt.Errorf("%w: %s %s: this is a recording", data.ErrUnsupported, action, node)
}
