package api

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
)

// checkRemoteLogMetadata rejects a record set for __remote_log_metadata that no broker would write. The topic cannot be
// closed to clients, because brokers write to it as ordinary producers.
func (p *produceWork) checkRemoteLogMetadata(name string, set []byte) error {
	if name != topic.RemoteLogMetadata || p.internal || !p.s.Config().Protects(name) {
		return nil
	}
	err := catalog.CheckBatch(set)
	if err == nil {
		return nil
	}
	why := fmt.Sprintf("a Kafka broker stops reading it at a record of another kind (%v)", err)
	return errcode.New(kerr.InvalidRecord, config.InternalTopicNamed(name).Rejection(why).Error())
}
