package commitlog

import "github.com/gregor-kafka/gregor/internal/storage/recovery"

// Survey returns the offsets that Open would find missing with the same options. o.FS should be an overlay; see
// recovery.NewSurvey.
func Survey(o Options) (*recovery.Survey, error) {
	o.Config = o.Config.forPartition(o.Partition)
	l := newLog(o)
	if err := l.loadMetadata(&o); err != nil {
		return nil, err
	}
	options := l.recoveryOptions(&o)
	defer options.Producers.End()
	return recovery.NewSurvey(options)
}
