package tool

import (
	"errors"
	"fmt"
)

// A Terse is an error that Kafka's tools report by its message alone. (Kafka class TerseException.)
type Terse string

func (e Terse) Error() string { return string(e) }

// Tersef returns a Terse with a formatted message.
func Tersef(format string, args ...any) error { return Terse(fmt.Sprintf(format, args...)) }

// Exit returns the exit code for the result of a tool. It writes the message of a Terse to standard error, and reports
// any other error as Failed does.
func (e *Env) Exit(err error) int {
	if err == nil {
		return 0
	}
	if message, ok := errors.AsType[Terse](err); ok {
		e.Errorln(message.Error())
		return 1
	}
	return e.Failed(err)
}
