package human

import (
	"strings"

	"github.com/gregor-kafka/gregor/internal/support/lazy"
)

// ShellQuote returns s in single quotes, as one argument of a POSIX shell.
func ShellQuote(s string) string { return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'" }

// plainWord excludes a leading "=", which zsh expands.
var plainWord = lazy.Regexp(`^[\w.:@/,-][\w.:@/,=-]*$`)

// ShellWord is like ShellQuote, but leaves out quotes that no shell needs.
func ShellWord(s string) string {
	if plainWord().MatchString(s) {
		return s
	}
	return ShellQuote(s)
}
