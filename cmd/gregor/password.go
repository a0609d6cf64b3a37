package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/textfile"
)

// loadPassword gives the user in p, if there is one, the password from its file, or else the fallback.
func loadPassword(ctx context.Context, p admin.Properties, fallback string) (err error) {
	switch file := p[admin.PasswordFileKey]; {
	case p[admin.UserKey] == "" || p[admin.PasswordKey] != "":
	case file == "":
		p[admin.PasswordKey] = fallback
	default:
		p[admin.PasswordKey], err = readPassword(ctx, file, "Password: ")
		if err != nil || p[admin.PasswordKey] == "" {
			return fmt.Errorf("password file %s: %w", file, cmp.Or(err, errors.New("the first line is empty")))
		}
	}
	return nil
}

// askForPassword is loadPassword with GREGOR_PASSWORD and then a prompt as the fallbacks. The prompt leaves standard input to the command.
func askForPassword(cmd *cobra.Command, p admin.Properties) error {
	err := loadPassword(cmd.Context(), p, os.Getenv("GREGOR_PASSWORD"))
	missing := func() bool { return err == nil && p[admin.UserKey] != "" && p[admin.PasswordKey] == "" }
	if missing() && isTerminal(cmd.ErrOrStderr()) {
		p[admin.PasswordKey], err = readPassword(cmd.Context(), terminalPath(), "Password of "+human.Printable(p[admin.UserKey])+": ")
	}
	if !missing() {
		return err
	}
	flag := "--password-file"
	if cmd.Flag("password-file").Annotations[propertyKey] == nil {
		flag = "-X " + admin.PasswordFileKey + "=FILE"
	}
	return fmt.Errorf("authenticating as %q needs a password: give %s, set GREGOR_PASSWORD, or type it on a terminal", p[admin.UserKey], flag)
}

func terminalPath() string {
	if runtime.GOOS == "windows" {
		return "CONIN$"
	}
	return "/dev/tty"
}

// readPassword reads the first line of a file, or of standard input if path is empty. On a terminal it shows each prompt.
func readPassword(ctx context.Context, path string, prompts ...string) (password string, err error) {
	in, read := os.Stdin, firstLine
	if path != "" {
		mode := os.O_RDONLY
		if path == terminalPath() {
			mode = os.O_RDWR // Windows needs that to turn off the echo
		}
		in, err = os.OpenFile(path, mode, 0)
		if err != nil {
			return "", err
		}
		defer in.Close()
	}
	if state, err := term.GetState(int(in.Fd())); err == nil {
		defer term.Restore(int(in.Fd()), state) // otherwise an interrupt would leave echo turned off
		read = func(in *os.File) (string, error) { return promptFor(in, prompts) }
	}
	var line string
	done := make(chan error, 1)
	go func() { // a signal does not interrupt the read, so it needs its own goroutine
		var err error
		line, err = read(in)
		done <- err
	}()
	select {
	case err := <-done:
		return line, err
	case <-ctx.Done():
		return "", ctx.Err()
	}
}

const passwordSizeMax = 64 << 10

func firstLine(in *os.File) (string, error) {
	lines := bufio.NewScanner(textfile.NewReader(in))
	lines.Buffer(nil, passwordSizeMax+len("\n"))
	lines.Split(textfile.SplitLines())
	lines.Scan()
	line, err := textfile.Decode(lines.Bytes())
	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		return "", fmt.Errorf("%s: the password is longer than %d bytes", in.Name(), passwordSizeMax)
	}
	if err := cmp.Or(lines.Err(), err); err != nil {
		return "", fmt.Errorf("read the password from %s: %w", in.Name(), err)
	}
	return string(line), nil
}

func promptFor(in *os.File, prompts []string) (password string, _ error) {
	for i, prompt := range prompts {
		fmt.Fprint(os.Stderr, prompt)
		line, err := term.ReadPassword(int(in.Fd()))
		fmt.Fprintln(os.Stderr)
		if err != nil {
			return "", err
		}
		if i > 0 && string(line) != password {
			return "", errors.New("the passwords differ")
		}
		password = string(line)
	}
	return password, nil
}
