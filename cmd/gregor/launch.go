package main

import (
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/launcher"
)

func launchCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "launch",
		Short: "Run a temporary cluster that a test controls through standard input",
		Long: `Run a temporary cluster that a test controls through standard input. The packages for Python, Node.js and
Java use this command, and a test in any other language can too. To run a broker by hand, use gregor serve.

Each line of the input is a request in JSON, and gets one line of JSON in response. The first request creates
the cluster. Later ones create topics, and stop, kill or start nodes. The nodes and their data are removed
when the input ends or the parent process exits. docs/testing-with-gregor.md lists the requests.`,
		Example: `  echo '{"action":"create","nodes":3,"registry":true,"topics":["orders"]}' | gregor launch`,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			executable, err := os.Executable()
			if err != nil {
				return err
			}
			signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // a response to a parent that has exited must not prevent the cleanup
			if err := launcher.Run(cmd.Context(), executable, cmd.InOrStdin(), cmd.OutOrStdout()); err != nil {
				return reportedError{err}
			}
			return nil
		},
	}
	setExitPolicy(cmd, oneIfFailed, "0 at the end of the requests, 1 if the cluster could not be created or removed, 2 for misuse.")
	return cmd
}
