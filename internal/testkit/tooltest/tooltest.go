// Package tooltest runs a Kafka-named tool in the process of a test.
package tooltest

import (
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

// RunOffline runs a tool that needs no cluster.
func RunOffline(t *testing.T, main tool.Main, args ...string) (stdout, stderr string, code int) {
	var out, errs strings.Builder
	code = main(t.Context(), &tool.Env{Stdin: strings.NewReader(""), Stdout: &out, Stderr: &errs, Getenv: func(string) string { return "" }}, args)
	return out.String(), errs.String(), code
}
