package rootcmd

import (
	"context"
	"fmt"
	"runtime"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/cmd/internal/servercmd"
)

// Run executes the command-line arguments, excluding the program name, and returns the exit code.
// It must be called on the main goroutine; see [servercmd.RelaxTimers].
func Run(args []string) int {
	runtime.LockOSThread() // a node executes itself from the main thread
	root := NewTree()
	target, args := resolve(root, args)
	isNode := target.CommandPath() == "baton node run"
	if isNode {
		servercmd.RelaxTimers()
	} else {
		runtime.UnlockOSThread()
	}
	endOnHangup := !isNode // a node reloads its files on SIGHUP
	ctx, stop := cli.SignalContext(endOnHangup)
	defer stop()
	if isNode {
		nodeFlags := normalizeArgs(root, args)[2:] // resolve has moved "node run" to the front
		ctx = servercmd.WithNodeFlags(ctx, nodeFlags)
	}
	return execute(ctx, root, args)
}

// execute runs the arguments that [resolve] has returned. It prints any error and returns the exit
// code.
func execute(ctx context.Context, root *cobra.Command, args []string) int {
	root.SetArgs(normalizeArgs(root, args))
	code := cli.ExitUsage // any error up to the end of PersistentPreRunE is a usage error
	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error {
		if err := checkPlatform(cmd); err != nil {
			return err
		}
		if !cmd.DisableFlagParsing { // shell completion receives incomplete flags
			if err := cli.CheckFlagValues(cmd.Flags(), args); err != nil {
				return fmt.Errorf("%w (see: %s --help)", err, cmd.CommandPath())
			}
		}
		code = cli.ExitFailure
		return nil
	}
	cmd, err := root.ExecuteContextC(ctx)
	err = cli.CheckInterrupted(cmd, err)
	if err == nil {
		return cli.ExitOK
	}
	code = cli.ExitCodeOf(ctx, err, code)
	if code == cli.ExitUsage && !cli.WantsJSON(cmd) {
		// Parse --output again, because parsing may have stopped at an invalid flag.
		_ = cmd.Flags().Parse(filterFlags(cmd, args, isOutputFlag))
	}
	if text := err.Error(); text != "" {
		cli.PrintFailure(cmd, err, code)
		cli.PrintFinal(root.ErrOrStderr(), "baton: "+text)
	}
	return code
}
