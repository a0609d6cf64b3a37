package console

import (
	"context"
	"runtime"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/groups"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/testkit/tooltest"
)

func TestShareConsumer(t *testing.T) {
	// The delivery counts are exact only if franz-go's fetcher does not run while a poll returns; see acquireOptions.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	tooltest.WithCluster(t, 1, "share.coordinator.state.topic.num.partitions=1", func(f *tooltest.Fixture) {
		f.Stdin = "a\nb\nc\nd\n12345678\ne\n"
		f.Succeeds(Producer, "@ --topic t")
		f.Succeeds(groups.Share, "@ --reset-offsets --group g --topic t --to-earliest --execute")
		const consume = "@ --topic t --group g --timeout-ms 20000 --formatter-property print.delivery=true "
		f.Prints(ShareConsumer, consume+"--max-messages 1 --release", "Delivery:1\ta\n")
		f.Prints(ShareConsumer, consume+"--max-messages 1", "Delivery:2\ta\n")
		// The earlier runs have not used up deliveries of records that they did not print.
		f.Prints(ShareConsumer, consume+"--max-messages 1 --reject", "Delivery:1\tb\n")
		f.Succeeds(func(ctx context.Context, env *tool.Env, args []string) int {
			env.Stdout = brokenPipe{}
			return ShareConsumer(ctx, env, args)
		}, consume+"--max-messages 1")
		f.Prints(ShareConsumer, consume+"--max-messages 1", "Delivery:2\tc\n")

		const numbers = "@ --topic t --group g --timeout-ms 20000 --value-deserializer " + deserializerPackage + "LongDeserializer"
		f.Fails(ShareConsumer, numbers, "is not 8")
		f.Prints(ShareConsumer, numbers+" --reject-message-on-error", "3544952156018063160\n")
		f.Prints(ShareConsumer, consume, "")
		f.Fails(ShareConsumer, consume+"--command-property auto.offset.reset=earliest", "cannot be set when using a share group")

		f.Succeeds(groups.Consumer, "@ --reset-offsets --group billing --topic t --to-earliest --execute")
		if _, stderr, _ := f.Run(ShareConsumer, "@ --topic t --group billing"); !strings.Contains(stderr, "GroupIdNotFoundException") {
			f.Errorf("the consumer printed:\n%s", stderr)
		}
	})
}
