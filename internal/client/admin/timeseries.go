package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/timeseries"
)

// ErrNoTimeSeries means that a broker does not report its recent past.
var ErrNoTimeSeries = errors.New("it runs Apache Kafka or an earlier gregor release, which keep no history")

// BrokerTimeSeries returns the recent past of an online broker. It needs the permission Describe on the cluster.
func (c *Client) BrokerTimeSeries(ctx context.Context, id int32) (*timeseries.Source, error) {
	return promptly(ctx, func(ctx context.Context) (*timeseries.Source, error) {
		req := kmsg.NewPtrDescribeClusterRequest()
		req.UnknownTags.Set(extension.TimeSeriesTag, nil)
		resp, err := req.RequestWith(ctx, c.promptBroker(id))
		if err == nil {
			err = kerr.ErrorForCode(resp.ErrorCode)
		}
		if err != nil {
			return nil, err
		}
		source, err := &timeseries.Source{Received: time.Now()}, ErrNoTimeSeries
		resp.UnknownTags.Each(func(tag uint32, value []byte) {
			if tag == extension.TimeSeriesTag {
				if err = json.Unmarshal(value, &source.Report); err != nil {
					err = fmt.Errorf("cannot decode its history: %w", err)
				}
			}
		})
		if err != nil {
			return nil, err
		}
		return source, nil
	})
}

// timedOut reports whether a request got no response in time, so that further requests to its broker would only wait too.
func timedOut(err error) bool { return errors.Is(err, context.DeadlineExceeded) }
