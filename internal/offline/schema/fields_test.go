package schema

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

func TestOwnTaggedFieldsAreOmittedAsByKafka(t *testing.T) {
	config := &metadata.ConfigRecord{ResourceType: 2, ResourceName: "orders", Name: "k", Origin: metadata.OriginDefault}
	r := record.Record{Value: metadata.Append(nil, config, 0)}
	const want = `{"type":"CONFIG_RECORD","version":0,"data":{"resourceType":2,"resourceName":"orders","name":"k","value":null}}`
	if got, err := ClusterMetadataDecoder.Value(nil, &r); err != nil || string(got) != want {
		t.Errorf("got %v\n%s\nwant\n%s", err, got, want)
	}
}
