package main

import (
	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/launch"
)

// unblockOutput replaces both streams of a command that runs a server, so that their readers cannot block it. It returns
// the new standard error. The command must call flush before it returns.
func unblockOutput(cmd *cobra.Command, format string) (log *launch.Output, flush func()) {
	out, log := launch.NewOutput(cmd.OutOrStdout(), format), launch.NewOutput(cmd.ErrOrStderr(), format)
	cmd.SetOut(out)
	cmd.SetErr(log)
	return log, func() {
		out.Flush()
		log.Flush()
	}
}
