package main

import (
	"context"
	"fmt"
	"os"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/client/schemas"
	"github.com/gregor-kafka/gregor/internal/schema"
)

// encodingFlags are the flags of gregor produce that encode JSON with a schema.
type encodingFlags struct {
	remote     schemas.Remote
	key, value partEncoding
}

// A partEncoding says how the keys or the values are encoded.
type partEncoding struct {
	part, schema, message string
	encoder               *schemas.Encoder // nil without a schema
}

func (f *encodingFlags) add(cmd *cobra.Command) {
	f.key.part, f.value.part = "key", "value"
	for _, p := range []*partEncoding{&f.key, &f.value} {
		cmd.Flags().StringVar(&p.schema, p.part+"-schema", "", "encode each "+p.part+" from JSON with the registry's schema `SUBJECT[@VERSION]`")
		cmd.Flags().StringVar(&p.message, p.part+"-message", "", "`name` of the Protobuf message of --"+p.part+"-schema (default: the first one)")
	}
	addRegistryFlags(cmd, &f.remote.URL, &f.remote.ConfigFile)
}

func (f *encodingFlags) check(cmd *cobra.Command) error {
	changed := cmd.Flags().Changed
	for _, p := range []*partEncoding{&f.key, &f.value} {
		if _, _, err := schemas.ParseVersion(p.schema); changed(p.part+"-schema") && err != nil {
			return fmt.Errorf("--%s-schema %w", p.part, err)
		}
		if p.message != "" && p.schema == "" {
			return fmt.Errorf("--%s-message needs --%[1]s-schema", p.part)
		}
	}
	if changed("schema-registry") && f.key.schema == "" && f.value.schema == "" {
		return usagef("--schema-registry needs --value-schema or --key-schema")
	}
	return checkRegistryFlags(cmd, f.remote.URL)
}

// open fetches the schemas, and makes the parser use them.
func (f *encodingFlags) open(ctx context.Context, o records.ProduceOptions, parser *records.Parser) (err error) {
	if f.key.schema == "" && f.value.schema == "" {
		return nil
	}
	registry, release := o.Brokers.Registry()
	defer release()
	if f.remote.URL != "" {
		if registry, err = f.remote.Open(); err != nil {
			return usageError{err}
		}
	}
	if o.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, o.Timeout)
		defer cancel()
	}
	for _, p := range []*partEncoding{&f.key, &f.value} {
		if p.schema == "" {
			continue
		}
		subject, version, _ := schemas.ParseVersion(p.schema) // check has validated it
		if p.encoder, err = registry.Encoder(ctx, subject, version, p.message); err != nil {
			err = withRegistryAdvice(err)
			if info, statErr := os.Stat(p.schema); statErr == nil && !info.IsDir() {
				err = fmt.Errorf("%w\nthe flag takes a subject, not a file: run \"gregor schemas register %s %s\", then use --%s-schema %[2]s", err, o.Topic+"-"+p.part, p.schema, p.part)
			}
			return fmt.Errorf("--%s-schema %s: %w", p.part, p.schema, err)
		}
	}
	parser.EncodesKey, parser.EncodesValue = f.key.encoder != nil, f.value.encoder != nil
	// A copied record may name its previous schema in a header, which deserializers would prefer to the new ID.
	namesOldSchema := func(h kgo.RecordHeader) bool {
		return parser.EncodesKey && h.Key == schema.KeyHeader || parser.EncodesValue && h.Key == schema.ValueHeader
	}
	parser.Encode = func(r *kgo.Record) error {
		r.Headers = slices.DeleteFunc(r.Headers, namesOldSchema)
		if err := f.key.encode(&r.Key); err != nil {
			return err
		}
		return f.value.encode(&r.Value)
	}
	return nil
}

func (p *partEncoding) encode(data *[]byte) (err error) {
	if p.encoder == nil {
		return nil
	}
	if *data, err = p.encoder.Encode(*data); err != nil {
		return fmt.Errorf("the %s %w", p.part, err)
	}
	return nil
}
