package mirror

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/source"
)

func TestStoredUnlimitedTombstoneRetention(t *testing.T) {
	wantEqual(t, tombstoneRetention(map[string]string{"delete.retention.ms": "-1"}), source.Unlimited)
}

func TestVendorTopicsMustBeNamed(t *testing.T) {
	f := func(pattern, name string, want bool) {
		t.Helper()
		s, _ := (&mirroring.Definition{Topics: pattern}).Selection()
		wantEqual(t, mirrorstate.Selects(s, name), want)
	}
	f(".*", "_redpanda.audit_log", false)
	f(`.*|_redpanda\.audit_log`, "_redpanda.audit_log", true)
	f(".*", "redpanda.orders", true)
	f(".*", "_confluent-ksql-default__command_topic", true)
	f(".*", "__amazon_msk_connect_offsets_a", true)
}

func TestPromotionWhenEachBrokerLeads(t *testing.T) {
	row := func(name string, endsApart int64, obstacle string) {
		scenario(t, name, func(f *fixture) {
			f.fetch()
			onResponse(f.remote, func(broker int32, resp kmsg.Response) {
				switch r := resp.(type) {
				case *kmsg.MetadataResponse:
					for _, t := range r.Topics {
						t.Partitions[0].Leader = broker
					}
				case *kmsg.ListOffsetsResponse:
					r.Topics[0].Partitions[0].Offset -= endsApart * int64(broker%2)
				}
			})
			wantText(f.T, f.serve(mirroring.Request{Action: mirroring.Promote, Execute: true}).Promotion.Obstacles, obstacle)
		})
	}
	row("equal ends", 0, "")
	row("different ends", 1, "disagree about the leaders of topic t")
}
