package rpc

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/coordinator/share/deadletter"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
)

// A DeadLetterProducer appends batches to dead letter topics, on this broker or on another one. Produce may be called
// concurrently.
type DeadLetterProducer struct {
	NodeID  int32
	Local   *replica.Manager
	Append  AppendFunc // must accept the same records as a remote leader
	Remote  BrokerClient
	Timeout time.Duration // for replication; must be shorter than the timeout of Remote
}

// Produce makes one attempt with acks=all. It returns the errors that deadletter.Options.Produce specifies.
func (p *DeadLetterProducer) Produce(ctx context.Context, to deadletter.Destination, batch []byte) error {
	var err error
	if to.Leader == p.NodeID {
		_, err = produceLocal(ctx, p.Local, p.Append, to.Partition, to.TopicID, batch, p.Timeout)
	} else {
		_, err = produceRemote(ctx, p.Remote, to.Leader, to.Partition, to.TopicID, batch, p.Timeout)
	}
	if err == nil {
		return nil
	}
	_, noResponse := err.(unreachable)
	switch k := kerr.TypedErrorForCode(errcode.Of(err)); {
	case k == kerr.MessageTooLarge || k == kerr.RecordListTooLarge:
		return fmt.Errorf("%w: %v", deadletter.ErrTooLarge, err)
	case k == kerr.InvalidRecord || k == kerr.CorruptMessage || k == kerr.InvalidTimestamp:
		return fmt.Errorf("%w: %v", deadletter.ErrInvalidRecord, err)
	case noResponse || k.Retriable || k == kerr.UnknownServerError:
		return fmt.Errorf("%w: %v", deadletter.ErrUnavailable, err)
	}
	return err
}
