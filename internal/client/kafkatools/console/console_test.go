package console

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/topics"
	"github.com/gregor-kafka/gregor/internal/testkit/tooltest"
)

func TestRoundTrip(t *testing.T) {
	tooltest.WithCluster(t, 1, "", func(f *tooltest.Fixture) {
		f.Stdin = "a:1,b:-\tk\tv\r\n-\t-\t-\n"
		f.Prints(Producer, "@ --topic t --reader-property parse.key=true --reader-property parse.headers=true --reader-property null.marker=-", "")
		f.Prints(Consumer, "@ --topic t --from-beginning --max-messages 2 --formatter-property print.offset=true --formatter-property print.headers=true "+
			"--formatter-property print.key=true", "Offset:0\ta:1,b:null\tk\tv\nOffset:1\tNO_HEADERS\tnull\tnull\n")

		// Records above batch.size take another path, and keep their place.
		f.Stdin = "small\n" + strings.Repeat("x", 20_000) + "\n\nlast\n"
		f.Prints(Producer, "@ --topic t --compression-codec snappy", "")
		f.Prints(Consumer, "@ --topic t --partition 0 --offset 2 --timeout-ms 1000", f.Stdin)

		f.Stdin = "k:kept\nno separator\nk:dropped\n"
		f.Fails(Producer, "@ --topic u --reader-property parse.key=true --reader-property key.separator=:", "No key separator found on line number 2")
		f.Prints(Consumer, "@ --include [u-z] --from-beginning --timeout-ms 10000", "kept\n")
		f.Fails(Consumer, "@ --topic t --from-beginning --value-deserializer "+deserializerPackage+"LongDeserializer", "is not 8")
		f.Fails(Consumer, "@ --topic t --formatter com.example.Avro", "not supported by gregor")
	})
}

// A brokenPipe accepts nothing.
type brokenPipe struct{}

func (brokenPipe) Write([]byte) (int, error) { return 0, errors.New("broken pipe") }

func TestGroupCommitsWhatWasPrinted(t *testing.T) {
	for _, protocol := range []string{"classic", "consumer"} {
		tooltest.WithCluster(t, 1, "", func(f *tooltest.Fixture) {
			consume := "@ --topic t --timeout-ms 20000 --command-property group.protocol=" + protocol + " --group "
			f.Stdin = "a\nb\nc\n"
			f.Succeeds(Producer, "@ --topic t")
			f.Prints(Consumer, consume+"late", "")
			f.Prints(Consumer, consume+"g --from-beginning --max-messages 1", "a\n")
			f.Succeeds(func(ctx context.Context, env *tool.Env, args []string) int {
				env.Stdout = brokenPipe{}
				return Consumer(ctx, env, args)
			}, consume+"g")
			f.Prints(Consumer, consume+"g", "b\nc\n")
			f.Stdin = "d\n"
			f.Succeeds(Producer, "@ --topic t")
			f.Prints(Consumer, consume+"late", "d\n")
		})
	}
}

func TestProducerWaitsForLeader(t *testing.T) {
	tooltest.WithCluster(t, 1, "", func(f *tooltest.Fixture) {
		f.Succeeds(topics.Main, "@ --create --topic t")
		r, w := io.Pipe()
		var want strings.Builder
		go func() {
			defer w.Close()
			for i := range 40 {
				switch i {
				case 10:
					f.Cluster.Node(1).Kill()
				case 30:
					f.Cluster.Node(1).Start()
				}
				fmt.Fprintln(io.MultiWriter(w, &want), i)
				time.Sleep(time.Second)
			}
		}()
		_, stderr, code := f.Run(func(ctx context.Context, env *tool.Env, args []string) int {
			env.Stdin = r
			return Producer(ctx, env, args)
		}, "@ --topic t")
		if code != 0 || !strings.Contains(stderr, "WARN") || strings.Contains(stderr, "ERROR") {
			f.Errorf("exit code %d\n%s", code, stderr)
		}
		f.Prints(Consumer, "@ --topic t --partition 0 --from-beginning --timeout-ms 2000", want.String())
	})
}

func TestDeadBroker(t *testing.T) {
	tooltest.WithCluster(t, 1, "", func(f *tooltest.Fixture) {
		f.Cluster.Node(1).Kill()
		f.Stdin = "a\nb\nc\nd\ne\n"
		f.Fails(Producer, "@ --topic t --max-block-ms 1000 --sync", "Topic t not present in metadata after 1000 ms.")
		f.Fails(Producer, "@ --topic t --max-block-ms 1000 --max-memory-bytes 100", "The rest of the input was not sent")
		if _, stderr, _ := f.Run(Consumer, "@ --topic t --timeout-ms 3000"); !strings.Contains(stderr, "WARN") || !strings.Contains(stderr, "TimeoutException") {
			f.Errorf("the consumer printed:\n%s", stderr)
		}
	})
}

func TestDeserializers(t *testing.T) {
	f := func(name, encoding, data, want string) {
		t.Helper()
		p := &settings{values: map[string]string{"value.deserializer": deserializerPackage + name + "Deserializer", "value.deserializer.deserializer.encoding": encoding}}
		got, err := newDeserializer(p, "value.deserializer")(nil, []byte(data))
		if err != nil {
			got = []byte(tool.Message(err))
		}
		if string(got) != want {
			t.Errorf("%s of %q: got %q, want %q", name, data, got, want)
		}
	}
	f("String", "UTF-8", "a\xff", "a\ufffd")
	f("String", "UTF-16", "\xff\xfea\x00", "a")
	f("String", "latin1", "\xfc", "ü")
	f("Bytes", "", "a\\\x00", `a\x5C\x00`)
	f("Short", "", "\xff\xfe", "-2")
	f("Integer", "", "abc", "Size of data received by IntegerDeserializer is not 4")
	f("Float", "", "\x3f\x8c\xcc\xcd", "1.1")
	f("Boolean", "", "\x01", "true")
	f("UUID", "", "1-2-3-4-A", "00000001-0002-0003-0004-00000000000a")
	f("UUID", "", "1-2-3-4-5-6", "Error parsing data into UUID")
}
