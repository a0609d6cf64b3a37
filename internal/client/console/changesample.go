package console

import "strings"

// samplePrefix starts the values of the produce form's helper buttons. The name of a part follows it.
const samplePrefix = "sample-"

// fillSample replaces the key or the value in the produce form with a sample of the schema that the form names for it.
func fillSample(r *request, in changeInput, button string) error {
	part := strings.TrimPrefix(button, samplePrefix)
	field := part + "-schema"
	if in.text(field) == "" {
		return fieldErrorf(field, "a sample needs a schema: enter its subject")
	}
	encoder, err := r.registry().encoder(field, in.text(field), in.text(part+"-message"))
	if err != nil {
		return err
	}
	sample, err := encoder.Sample()
	if err != nil {
		return fieldErrorf(field, "cannot make a sample: %w", err)
	}
	text := string(sample)
	if part == "value" { // the key's field has one line
		text = indentForForm(sample)
	}
	in[part], in[part+"-encoding"] = []string{text}, []string{"text"}
	return nil
}
