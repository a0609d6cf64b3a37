package main

import (
	"errors"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/gregor-kafka/gregor/internal/client/admin/render"
)

// A simulatedTerminal is a stream that a test presents as a terminal.
type simulatedTerminal interface{ IsTerminal() bool }

// isTerminal reports whether a standard stream is a terminal. If it is, the caller may write escape sequences to it.
func isTerminal(stream any) bool {
	switch s := stream.(type) {
	case *os.File:
		if !term.IsTerminal(int(s.Fd())) {
			return false
		}
		enableEscapes(s)
		return true
	case simulatedTerminal:
		return s.IsTerminal()
	}
	return false
}

// terminal returns w if it is a terminal, and nil otherwise.
func terminal(w io.Writer) io.Writer {
	if isTerminal(w) {
		return w
	}
	return nil
}

// An output is the choice of an output format.
type output struct {
	format render.Format

	// jsonFlag is set if --json chose the format. A few commands print another form of JSON for it than for -o json.
	jsonFlag bool
}

// addOutputFlags gives a command -o and --json.
func addOutputFlags(cmd *cobra.Command) *output {
	o := new(output)
	cmd.Flags().VarP(&o.format, "output", "o", "output format: "+strings.Join(render.FormatNames(), ", "))
	bindEnvironment(cmd, "output", "GREGOR_OUTPUT")
	cmd.Flags().BoolVar(&o.jsonFlag, "json", false, "print JSON, like -o json")
	beforeRun(cmd, func() error {
		if !o.jsonFlag {
			return nil
		}
		if cmd.Flags().Changed("output") {
			return errors.New("--json and --output cannot be combined")
		}
		o.format = render.JSON
		return nil
	})
	return o
}
