package tui

import (
	"context"
	"io"
	"os"
	"os/signal"
	"sync/atomic"

	tea "github.com/charmbracelet/bubbletea"
	"golang.org/x/sys/unix"
)

// suspension lets a shell stop the console and bring it back, by key or by a
// signal from elsewhere. It is run as a command of the program, so the terminal
// is given back before it and taken again after it.
type suspension struct {
	wanted atomic.Bool // from the wish until the process is continued
}

// suspendMsg asks the model to run the suspension.
type suspendMsg struct{}

// want notes that the process is to be stopped. It reports false if that is
// under way, or if nobody could continue it: a process group that leads its
// session has no shell above it, and the kernel does not suspend it either.
func (s *suspension) want() bool {
	session, err := unix.Getsid(0)
	return err == nil && session != unix.Getpgrp() && s.wanted.CompareAndSwap(false, true)
}

// Run stops the process group and returns when it is continued; at once if that
// has happened already. The group is what ctrl+z stops where the terminal handles
// it: a script that started the console has to stop with it. Launched nodes are
// groups of their own and go on.
func (s *suspension) Run() error {
	continued := make(chan os.Signal, 1)
	signal.Notify(continued, unix.SIGCONT)
	defer signal.Stop(continued)
	if !s.wanted.Load() {
		return nil
	}
	// Not SIGTSTP: who has caught it once does not get its default back from Go.
	if err := unix.Kill(0, unix.SIGSTOP); err != nil {
		return err
	}
	<-continued
	return nil
}

// SetStdin is there for the program, like the next two.
func (*suspension) SetStdin(io.Reader) {}

// SetStdout ignores what the program offers.
func (*suspension) SetStdout(io.Writer) {}

// SetStderr ignores what the program offers.
func (*suspension) SetStderr(io.Writer) {}

// runSignals turns SIGTSTP and SIGCONT into messages until ctx ends. What
// continues a process that SIGSTOP had stopped finds a terminal that the shell
// has set up for itself, so that has to be taken again too.
func (s *suspension) runSignals(ctx context.Context, signals <-chan os.Signal, send func(tea.Msg)) {
	for {
		select {
		case sig := <-signals:
			if sig == unix.SIGTSTP && s.want() || sig == unix.SIGCONT && !s.wanted.CompareAndSwap(true, false) {
				send(suspendMsg{})
			}
		case <-ctx.Done():
			return
		}
	}
}

// execCommand returns the command that releases the terminal, runs s and restores the terminal.
func (s *suspension) execCommand() tea.Cmd {
	return tea.Exec(s, func(err error) tea.Msg {
		if err != nil { // the terminal was not released, so the process was not stopped
			s.wanted.Store(false)
		}
		return tea.ResumeMsg{}
	})
}

func (m *Model) suspendToShell() tea.Cmd {
	switch {
	case m.cfg.Remote:
		return m.ctx.Status.Info("suspend: there is no shell behind this screen")
	case m.suspension.want():
		return m.suspension.execCommand()
	}
	return m.ctx.Status.Info("suspend: no shell would bring the console back")
}
