package main

import (
	"io"
	"os"

	"golang.org/x/term"
)

// terminal is f if it is a terminal, nil otherwise.
func terminal(f *os.File) io.Writer {
	if term.IsTerminal(int(f.Fd())) {
		return f
	}
	return nil
}
