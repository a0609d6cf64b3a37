package tool

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestJavaFormats(t *testing.T) {
	f := func(got any, want string) {
		t.Helper()
		if fmt.Sprint(got) != want {
			t.Errorf("got %v, want %s", got, want)
		}
	}
	f(Double(1024), "1024.0")
	f(Double(12.5), "12.5")
	f(Double(1e7), "1.0E7")
	f(Double(0.00025), "2.5E-4")
	f(StringHash("polygenelubricants"), "-2147483648")
	f(StringHash("😀"), "1772899")
	f(List(Split("a,,b,,", ",")), "[a, , b]")
	f(HashOrder([]string{"a", "p"}, StringHash), "[p a]")
	f(HashOrder([]int32{17, 2, 1, 16}, IntHash), "[16 17 1 2]")
	f(HashOrder([]int32{16, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11}, IntHash), "[0 1 2 3 4 5 6 7 8 9 10 11 16]")
	f(HashOrderSized([]int32{3, 4}, IntHash, 2), "[4 3]")
}

func TestExceptions(t *testing.T) {
	err := Execution(ErrorForCode(kerr.TopicAlreadyExists.Code, new("Topic 'a' already exists.")))
	const cause = "org.apache.kafka.common.errors.TopicExistsException: Topic 'a' already exists."
	if got, want := Trace(err), ExecutionException+": "+cause+"\nCaused by: "+cause; got != want || !errors.Is(err, kerr.TopicAlreadyExists) {
		t.Errorf("got %s, want %s with its code", got, want)
	}
	if got := Message(fmt.Errorf("%w: wrong password", kerr.SaslAuthenticationFailed)); got != "wrong password" {
		t.Errorf("got %q, want the broker's message", got)
	}
	if got := ErrorForCode(30000, nil).Error(); !strings.Contains(got, "UnknownServerException") {
		t.Errorf("an unknown code is %s", got)
	}
}
