package tool

import (
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

// Classes of exceptions that several tools report.
const (
	IllegalArgumentException = "java.lang.IllegalArgumentException"
	NumberFormatException    = "java.lang.NumberFormatException"
	RuntimeException         = "java.lang.RuntimeException"
	ExecutionException       = "java.util.concurrent.ExecutionException"
	KafkaException           = "org.apache.kafka.common.KafkaException"
	ConfigException          = "org.apache.kafka.common.config.ConfigException"

	// KafkaErrors is the package of the exceptions that correspond to error codes.
	KafkaErrors = "org.apache.kafka.common.errors."
)

//go:embed errors.tsv
var errorTable string

// An Exception is an error in the form in which Java reports it, because scripts search for the class names.
type Exception struct {
	Class   string // with its package
	Message string
	Code    int16 // the protocol's error code, or 0
	Cause   error
}

// Error is Throwable.toString.
func (e *Exception) Error() string {
	if e.Message == "" && e.Code == 0 { // a broker can send an empty message, which is not null
		return e.Class
	}
	return e.Class + ": " + e.Message
}

func (e *Exception) Unwrap() error { return e.Cause }

// Is makes errors.Is match the error code with the values of package kerr.
func (e *Exception) Is(target error) bool {
	code, ok := target.(*kerr.Error)
	return ok && code != nil && code.Code == e.Code
}

// Throw returns an Exception with a formatted message.
func Throw(class, format string, args ...any) error {
	return &Exception{Class: class, Message: fmt.Sprintf(format, args...)}
}

// IllegalArgument returns an IllegalArgumentException.
func IllegalArgument(format string, args ...any) error {
	return Throw(IllegalArgumentException, format, args...)
}

// Wrap is Java's new Class(cause), which takes its message from the cause. It returns nil for nil.
func Wrap(class string, cause error) error {
	if cause == nil {
		return nil
	}
	return &Exception{Class: class, Message: AsException(cause).Error(), Cause: cause}
}

// Execution wraps err as Future.get does. It returns nil for nil.
func Execution(err error) error { return Wrap(ExecutionException, err) }

// ErrorForCode converts the error fields of a response. It returns nil for code 0, and uses the code's default message
// if message is nil.
func ErrorForCode(code int16, message *string) error {
	if code == 0 {
		return nil
	}
	_, row, ok := strings.Cut(errorTable, "\n"+strconv.Itoa(int(code))+"\t")
	if !ok {
		return ErrorForCode(kerr.UnknownServerError.Code, message)
	}
	row, _, _ = strings.Cut(row, "\n")
	class, text, _ := strings.Cut(row, "\t")
	if !strings.Contains(class, ".") {
		class = KafkaErrors + class
	}
	if message != nil {
		text = *message
	}
	return &Exception{Class: class, Message: text, Code: code}
}

// AsException returns the exception that Java would throw in place of err, which must not be nil. It knows error codes
// and file errors. Any other error becomes a KafkaException.
func AsException(err error) *Exception {
	if e, ok := errors.AsType[*Exception](err); ok {
		return e
	}
	if e, ok := errors.AsType[*admin.BrokerError](err); ok {
		return AsException(ErrorForCode(e.Code.Code, &e.Message))
	}
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		// franz-go puts the broker's message after the text of the code.
		if _, message, ok := strings.Cut(err.Error(), code.Error()+": "); ok {
			return AsException(ErrorForCode(code.Code, &message))
		}
		return AsException(ErrorForCode(code.Code, nil))
	}
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		switch {
		case errors.Is(e, fs.ErrNotExist):
			return &Exception{Class: "java.nio.file.NoSuchFileException", Message: e.Path}
		case errors.Is(e, fs.ErrPermission):
			return &Exception{Class: "java.nio.file.AccessDeniedException", Message: e.Path}
		}
		return &Exception{Class: "java.io.IOException", Message: err.Error()}
	}
	return &Exception{Class: KafkaException, Message: err.Error()}
}

// Message is Throwable.getMessage.
func Message(err error) string { return AsException(err).Message }

// Trace is Java's stack trace without the frames: the exception, and one line for each cause.
func Trace(err error) string {
	e := AsException(err)
	if e.Cause == nil {
		return e.Error()
	}
	return e.Error() + "\nCaused by: " + Trace(e.Cause)
}
