package api

import (
	"context"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

// serveTimeSeries answers extension.TimeSeriesTag.
func (s *Server) serveTimeSeries(context.Context, *Request, []byte) ([]byte, error) {
	if s.TimeSeries == nil {
		return nil, errNotServed
	}
	return json.Marshal(s.TimeSeries())
}

// ProduceTimes returns the histogram of the time from the last byte of a Produce request to its response.
func (s *Server) ProduceTimes() *metrics.Histogram {
	total, _, _ := s.apis[kmsg.Produce].stats.times.sum()
	return total
}
