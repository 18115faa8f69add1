package servercmd

import (
	"context"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/demo/supervisor"
)

// addParentFlag adds the hidden flag --parent-fd, which the demo supervisor passes to its child
// processes.
func addParentFlag(c *cobra.Command, fd *int) {
	c.Flags().IntVar(fd, "parent-fd", 0, "stop when the pipe at this descriptor closes; baton demo sets it for its nodes")
	cli.MarkInternal(c.Flags(), "parent-fd")
}

// withParent returns a context that also ends when the parent process exits. fd is the value of
// --parent-fd. If it is 0, withParent returns ctx.
func withParent(ctx context.Context, fd int) (context.Context, error) {
	if fd == 0 {
		return ctx, nil
	}
	gone, err := supervisor.WatchParent(fd)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		defer cancel()
		select {
		case <-gone:
		case <-ctx.Done():
		}
	}()
	return ctx, nil
}
