package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/client/decode"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// schemaWaitMax limits the wait for a schema that no flag has asked for.
const schemaWaitMax = 3 * time.Second

// A terminalDecoder decodes the keys and values that have a schema ID, for a user who has not chosen whether to decode.
// Unlike --decode, it leaves all other data unchanged.
type terminalDecoder struct {
	flags                    *decodingFlags
	decoder                  *decode.Decoder
	wait                     time.Duration // 0 once the registry has been too slow; schemas that arrive later still apply
	toldSuccess, toldFailure bool
}

// namesSchema is decode.HasSchemaID, except in Kafka's internal topics, whose version numbers look like schema IDs.
func namesSchema(r *kgo.Record, part decode.Part) bool {
	return decode.HasSchemaID(r, part) && !strings.HasPrefix(r.Topic, "__")
}

// terminalText returns the encoder for text on a terminal. It only suggests --decode if decoding would change a size that
// the pattern prints, or if the environment names an invalid registry, which --decode then reports.
func (f *decodingFlags) terminalText(pattern *records.Format) records.Encoder {
	catalog, err := decode.Open(f.schemas)
	if err != nil || pattern.Has("KS") {
		return f.suggest("--decode", pattern.Append)
	}
	decoder, _ := catalog.WithBuiltIn(f.builtIn).Decoder("registry", "registry") // the catalog has a registry
	return (&terminalDecoder{flags: f, decoder: decoder, wait: schemaWaitMax}).encoder(pattern)
}

// encoder decodes the parts that the pattern prints.
func (d *terminalDecoder) encoder(pattern *records.Format) records.Encoder {
	keys, values := pattern.Has("k"), pattern.Has("vs")
	return func(dst []byte, r *kgo.Record) []byte {
		shown := *r
		if keys {
			shown.Key = d.printed(r, decode.Key)
		}
		if values {
			shown.Value = d.printed(r, decode.Value)
		}
		return pattern.Append(dst, &shown)
	}
}

// printed returns a part as JSON, or else unchanged. It explains the first success and the first failure.
func (d *terminalDecoder) printed(r *kgo.Record, part decode.Part) []byte {
	if !namesSchema(r, part) {
		return part.Of(r)
	}
	ctx, cancel := context.WithTimeout(d.flags.ctx, d.wait)
	defer cancel()
	result := d.decoder.Decode(ctx, &d.flags.valueTree, r, part)
	if result.Error != "" && ctx.Err() != nil {
		d.wait, result.Error = 0, "the schema registry is slow; --decode waits longer"
	}
	switch {
	case result.Error == "" && !d.toldSuccess:
		d.toldSuccess = true
		d.flags.notify("decoding records with their schemas; add --decode to do so in a pipe or for --grep, or --decode=false to see the bytes")
	case result.Error != "" && !d.toldFailure:
		d.toldFailure = true
		d.flags.notify(fmt.Sprintf("%s-%d offset %d: the %v seems to have a schema ID, but is not decoded: %s\n"+
			"To use another registry, add --schema-registry URL; to print the bytes without this notice, add --decode=false",
			r.Topic, r.Partition, r.Offset, part, human.Printable(result.Error)))
	}
	return d.flags.printed(result, part.Of(r))
}

// suggest returns an encoder that prints the stored data. On a terminal, it names the flags that decode the data once.
func (f *decodingFlags) suggest(flags string, encode records.Encoder) records.Encoder {
	if !f.automatic {
		return encode
	}
	told := false
	return func(dst []byte, r *kgo.Record) []byte {
		if !told && (namesSchema(r, decode.Key) || namesSchema(r, decode.Value)) {
			told = true
			f.notify(fmt.Sprintf("records of topic %s seem to have a schema ID; to read them, use %s", r.Topic, flags))
		}
		return encode(dst, r)
	}
}
