package broker

import (
	"encoding/json"
	"net/http"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

func registryProbes() map[string]*probe {
	const byRecordName = "io.confluent.kafka.serializers.subject.RecordNameStrategy"
	// The schema "null" has no record name, and its payload is empty.
	sending := func(data []byte, value string, topic ...string) *probe {
		return &probe{value: value, registry: true, static: []string{"gregor.registry.listener=n{id}:8081"}, topic: topic, scenario: func(l *probeRun) any {
			l.registerNull("t-key")
			l.registerNull("t-value")
			return l.send(record.BuilderOptions{}, record.Record{Key: data, Value: data})
		}}
	}
	return map[string]*probe{
		"confluent.key.schema.validation":       sending([]byte("text"), "true"),
		"confluent.value.schema.validation":     sending([]byte("text"), "true"),
		"confluent.key.subject.name.strategy":   sending(schema.AppendID(nil, 1), byRecordName, "confluent.key.schema.validation=true"),
		"confluent.value.subject.name.strategy": sending(schema.AppendID(nil, 1), byRecordName, "confluent.value.schema.validation=true"),
		"gregor.schema.validation":              sending(append(schema.AppendID(nil, 1), 'x'), "payload", "confluent.value.schema.validation=true"),
	}
}

func (l *probeRun) registerNull(subject string) {
	encoded, err := json.Marshal(extension.RegistryRequest{Method: http.MethodPost, Target: "/subjects/" + subject + "/versions", Body: []byte(`{"schema":"\"null\""}`)})
	l.Must(err)
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(extension.RegistryTag, encoded)
	encoded, _ = extension.Find(&call[*kmsg.DescribeClusterResponse](l.wire(), 0, req).UnknownTags, extension.RegistryTag)
	var resp extension.RegistryResponse
	if err := json.Unmarshal(encoded, &resp); err != nil || resp.Status != http.StatusOK {
		l.T.Fatalf("got %d %s, %v", resp.Status, resp.Body, err)
	}
}
