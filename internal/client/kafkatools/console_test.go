package kafkatools_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/console"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/topics"
)

func TestConsoleRoundTrip(t *testing.T) {
	withCluster(t, 1, "", func(f *fixture) {
		f.Stdin = "a:1,b:-\tk\tv\r\n-\t-\t-\n"
		f.Prints(console.Producer, "@ --topic t --reader-property parse.key=true --reader-property parse.headers=true --reader-property null.marker=-", "")
		f.Prints(console.Consumer, "@ --topic t --from-beginning --max-messages 2 --formatter-property print.offset=true --formatter-property print.headers=true "+
			"--formatter-property print.key=true", "Offset:0\ta:1,b:null\tk\tv\nOffset:1\tNO_HEADERS\tnull\tnull\n")

		// Records above batch.size take another path, and keep their place.
		f.Stdin = "small\n" + strings.Repeat("x", 20_000) + "\n\nlast\n"
		f.Prints(console.Producer, "@ --topic t --compression-codec snappy", "")
		f.Prints(console.Consumer, "@ --topic t --partition 0 --offset 2 --timeout-ms 1000", f.Stdin)

		f.Stdin = "k:kept\nno separator\nk:dropped\n"
		f.Fails(console.Producer, "@ --topic u --reader-property parse.key=true --reader-property key.separator=:", "No key separator found on line number 2")
		f.Prints(console.Consumer, "@ --include [u-z] --from-beginning --timeout-ms 10000", "kept\n")
		f.Fails(console.Consumer, "@ --topic t --from-beginning --value-deserializer org.apache.kafka.common.serialization.LongDeserializer", "is not 8")
		f.Fails(console.Consumer, "@ --topic t --formatter com.example.Avro", "not supported by gregor")
	})
}

// A brokenPipe accepts nothing.
type brokenPipe struct{}

func (brokenPipe) Write([]byte) (int, error) { return 0, errors.New("broken pipe") }

func TestGroupCommitsWhatWasPrinted(t *testing.T) {
	for _, protocol := range []string{"classic", "consumer"} {
		withCluster(t, 1, "", func(f *fixture) {
			consume := "@ --topic t --timeout-ms 20000 --command-property group.protocol=" + protocol + " --group "
			f.Stdin = "a\nb\nc\n"
			f.Succeeds(console.Producer, "@ --topic t")
			f.Prints(console.Consumer, consume+"late", "")
			f.Prints(console.Consumer, consume+"g --from-beginning --max-messages 1", "a\n")
			f.Succeeds(func(ctx context.Context, env *tool.Env, args []string) int {
				env.Stdout = brokenPipe{}
				return console.Consumer(ctx, env, args)
			}, consume+"g")
			f.Prints(console.Consumer, consume+"g", "b\nc\n")
			f.Stdin = "d\n"
			f.Succeeds(console.Producer, "@ --topic t")
			f.Prints(console.Consumer, consume+"late", "d\n")
		})
	}
}

func TestProducerWaitsForLeader(t *testing.T) {
	withCluster(t, 1, "", func(f *fixture) {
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
			return console.Producer(ctx, env, args)
		}, "@ --topic t")
		if code != 0 || !strings.Contains(stderr, "WARN") || strings.Contains(stderr, "ERROR") {
			f.Errorf("exit code %d\n%s", code, stderr)
		}
		f.Prints(console.Consumer, "@ --topic t --partition 0 --from-beginning --timeout-ms 2000", want.String())
	})
}

func TestConsoleWithDeadBroker(t *testing.T) {
	withCluster(t, 1, "", func(f *fixture) {
		f.Cluster.Node(1).Kill()
		f.Stdin = "a\nb\nc\nd\ne\n"
		f.Fails(console.Producer, "@ --topic t --max-block-ms 1000 --sync", "Topic t not present in metadata after 1000 ms.")
		f.Fails(console.Producer, "@ --topic t --max-block-ms 1000 --max-memory-bytes 100", "The rest of the input was not sent")
		if _, stderr, _ := f.Run(console.Consumer, "@ --topic t --timeout-ms 3000"); !strings.Contains(stderr, "WARN") || !strings.Contains(stderr, "TimeoutException") {
			f.Errorf("the consumer printed:\n%s", stderr)
		}
	})
}
