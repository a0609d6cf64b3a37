package decode

import (
	"bytes"
	"encoding/json"
	"fmt"
	"iter"
	"strings"
)

// avroSearchMax limits the bytes that locateAvroError parses, because nested objects are parsed once for each level.
const avroSearchMax = 8 << 20

func (s *avroSource) errorAt(position int, err error) error {
	return fmt.Errorf("%s:%d: %w", s.origin, 1+bytes.Count(s.text[:max(0, position)], []byte("\n")), err)
}

// errorAtName adds the line on which the full or short name of a type first appears.
func (s *avroSource) errorAtName(name string, err error) error {
	for _, spelling := range []string{name, name[strings.LastIndexByte(name, '.')+1:]} {
		if at := bytes.Index(s.text, []byte(`"`+spelling+`"`)); at >= 0 {
			return s.errorAt(at, err)
		}
	}
	return fmt.Errorf("%s: %w", s.origin, err)
}

// locateAvroError adds a file and a line to an error of parseAvro. The Avro library reports no positions, so it finds the
// first and innermost JSON object that causes the same error on its own, as a type or as a field.
func locateAvroError(err error, sources []*avroSource) error {
	budget := avroSearchMax
	for _, s := range sources {
		for start, object := range jsonObjects(s.text) {
			if budget -= len(object); budget < 0 {
				break
			}
			asField := fmt.Appendf(nil, `{"type":"record","name":"_","fields":[%s]}`, object)
			if causesAvroError(object, err) || causesAvroError(asField, err) {
				return s.errorAt(start, fmt.Errorf("invalid Avro schema: %w", err))
			}
		}
	}
	return fmt.Errorf("%s: invalid Avro schema: %w", sources[0].origin, err)
}

func causesAvroError(text []byte, want error) bool {
	part, err := parseAvroSource("", text)
	if err != nil {
		return false
	}
	linked, err := (&avroLinker{root: part, lenient: true}).link(part.tree)
	if err != nil {
		return false
	}
	_, err = parseAvro(linked)
	return err != nil && strings.HasSuffix(want.Error(), err.Error())
}

// jsonObjects yields the position and the text of each object in valid JSON, in the order in which they end.
func jsonObjects(text []byte) iter.Seq2[int, []byte] {
	return func(yield func(int, []byte) bool) {
		d := json.NewDecoder(bytes.NewReader(text))
		d.UseNumber()
		var starts []int
		for token, err := d.Token(); err == nil; token, err = d.Token() {
			switch end := int(d.InputOffset()); token {
			case json.Delim('{'):
				starts = append(starts, end-1)
			case json.Delim('}'):
				start := starts[len(starts)-1]
				starts = starts[:len(starts)-1]
				if !yield(start, text[start:end]) {
					return
				}
			}
		}
	}
}
