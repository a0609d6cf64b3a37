package decode

import (
	"cmp"
	"path/filepath"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/typed"
	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/avro"
	"github.com/gregor-kafka/gregor/internal/support/textfile"
)

// linkAvro returns the type of a text, which may use the types of others. The Names of each union are its branchLabels.
func linkAvro(text *avro.Text, others []*avro.Text) (*avro.Type, error) {
	t, err := text.Link(others)
	if err == nil {
		labelBranches(t, map[*avro.Type]bool{})
	}
	return t, err
}

// loadAvroFiles returns the top-level schema of each file. A schema without a name is named after its file. Because a
// top-level union is the usual way to keep several schemas in one file, its named branches are returned too.
func loadAvroFiles(paths []string) ([]fileSchema, error) {
	texts := make([]*avro.Text, len(paths))
	for i, path := range paths {
		json, err := textfile.ReadFile(path)
		if err != nil {
			return nil, err
		}
		if texts[i], err = avro.ParseText(path, string(json)); err != nil {
			return nil, err
		}
	}
	var schemas []fileSchema
	for i, path := range paths {
		root, err := linkAvro(texts[i], texts)
		if err != nil {
			return nil, err
		}
		add := func(name string, t *avro.Type) {
			schemas = append(schemas, fileSchema{"avro", name, path, t.Definition(), avroFile{t, name}})
		}
		add(cmp.Or(root.Name, strings.TrimSuffix(filepath.Base(path), filepath.Ext(path))), root)
		for _, branch := range root.Types {
			if root.Kind == avro.Union && branch.Name != "" {
				add(branch.Name, branch)
			}
		}
	}
	return schemas, nil
}

// An avroFile decodes with a type from a file.
type avroFile struct {
	root *avro.Type
	name string
}

func (f avroFile) decode(b *typed.Builder, data []byte) Result {
	readAvro(b, f.root, data)
	return built(b, "avro", f.name, data)
}

func (f avroFile) decodePayload(b *typed.Builder, id schema.Identifier, data, payload []byte) Result {
	readAvroPayload(b, f.root, payload)
	return built(b, "avro", withSchemaID(f.name, id), data)
}
