package kafkatools_test

import (
	"context"
	"runtime"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/console"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/groups"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

func TestShareConsumer(t *testing.T) {
	// The delivery counts are exact only if franz-go's fetcher does not run while a poll returns; see acquireOptions.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	withCluster(t, 1, "share.coordinator.state.topic.num.partitions=1", func(f *fixture) {
		f.Stdin = "a\nb\nc\nd\n12345678\ne\n"
		f.Succeeds(console.Producer, "@ --topic t")
		f.Succeeds(groups.Share, "@ --reset-offsets --group g --topic t --to-earliest --execute")
		const consume = "@ --topic t --group g --timeout-ms 20000 --formatter-property print.delivery=true "
		f.Prints(console.ShareConsumer, consume+"--max-messages 1 --release", "Delivery:1\ta\n")
		f.Prints(console.ShareConsumer, consume+"--max-messages 1", "Delivery:2\ta\n")
		// The earlier runs have not used up deliveries of records that they did not print.
		f.Prints(console.ShareConsumer, consume+"--max-messages 1 --reject", "Delivery:1\tb\n")
		f.Succeeds(func(ctx context.Context, env *tool.Env, args []string) int {
			env.Stdout = brokenPipe{}
			return console.ShareConsumer(ctx, env, args)
		}, consume+"--max-messages 1")
		f.Prints(console.ShareConsumer, consume+"--max-messages 1", "Delivery:2\tc\n")

		const numbers = "@ --topic t --group g --timeout-ms 20000 --value-deserializer org.apache.kafka.common.serialization.LongDeserializer"
		f.Fails(console.ShareConsumer, numbers, "is not 8")
		f.Prints(console.ShareConsumer, numbers+" --reject-message-on-error", "3544952156018063160\n")
		f.Prints(console.ShareConsumer, consume, "")
		f.Fails(console.ShareConsumer, consume+"--command-property auto.offset.reset=earliest", "cannot be set when using a share group")

		f.Succeeds(groups.Consumer, "@ --reset-offsets --group billing --topic t --to-earliest --execute")
		if _, stderr, _ := f.Run(console.ShareConsumer, "@ --topic t --group billing"); !strings.Contains(stderr, "GroupIdNotFoundException") {
			f.Errorf("the consumer printed:\n%s", stderr)
		}
	})
}
