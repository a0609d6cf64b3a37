package s3

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"time"
	"unicode"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/gregor-kafka/gregor/internal/support/memlimit"
)

const maxProcessOutput = 64 << 10

// runCredentialProcess runs a profile's credential_process without a shell, and kills it when ctx ends. Errors quote neither
// its arguments nor its output, which can hold secrets.
func runCredentialProcess(ctx context.Context, command string) (credentials.Value, error) {
	words, ok := splitCommand(command)
	if !ok {
		return credentials.Value{}, errors.New("credential_process: want a command whose quotes are closed")
	}
	if _, err := exec.LookPath(command); err == nil { // a path with spaces, whose quotes surrounded the whole value
		words = []string{command}
	}
	output := memlimit.Buffer{SizeMax: maxProcessOutput, TooLarge: fmt.Errorf("the output exceeds %d bytes", maxProcessOutput)}
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.Stdout, cmd.WaitDelay = &output, time.Second // a child of the process may keep the pipe open
	if err := cmd.Start(); err != nil {
		return credentials.Value{}, fmt.Errorf("credential_process: %w", err)
	}
	if err := cmd.Wait(); err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		if ctx.Err() != nil {
			err = fmt.Errorf("killed at the timeout of %v", credentialsTimeout)
		}
		return credentials.Value{}, &credentialsError{fmt.Sprintf("credential_process %s: %v; run it to see its messages", words[0], err), true}
	}
	var printed struct {
		AccessKeyID, SecretAccessKey, SessionToken string
		Expiration                                 time.Time
	}
	if err := json.Unmarshal(output.Bytes, &printed); err != nil || printed.AccessKeyID == "" || printed.SecretAccessKey == "" {
		return credentials.Value{}, fmt.Errorf("credential_process %s: want JSON with AccessKeyId and SecretAccessKey on standard output", words[0])
	}
	value := static(printed.AccessKeyID, printed.SecretAccessKey, printed.SessionToken, "").Value
	value.Expiration = printed.Expiration
	return value, nil
}

// splitCommand splits a command at white space outside single or double quotes. A backslash is an ordinary character, because
// Windows paths have it.
func splitCommand(command string) (words []string, ok bool) {
	var word strings.Builder
	var quote rune
	inWord := false
	for _, c := range command + " " {
		switch {
		case quote != 0 && c == quote:
			quote = 0
		case quote == 0 && (c == '"' || c == '\''):
			quote, inWord = c, true
		case quote != 0 || !unicode.IsSpace(c):
			word.WriteRune(c)
			inWord = true
		case inWord:
			words, inWord = append(words, word.String()), false
			word.Reset()
		}
	}
	return words, quote == 0 && len(words) > 0
}
