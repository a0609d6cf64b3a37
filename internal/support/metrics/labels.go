package metrics

import "strconv"

// Labels is the text of a sample's labels without the braces, for samples whose label names differ within a family.
// Samples with equal Labels are the same series.
type Labels string

// With returns l followed by one more label. The name must be valid and new. The value may be any text. An empty value
// adds nothing, because Prometheus treats it as a missing label.
func (l Labels) With(name, value string) Labels {
	if value == "" {
		return l
	}
	b := append(make([]byte, 0, len(l)+len(name)+len(value)+4), l...)
	if l != "" {
		b = append(b, ',')
	}
	b = appendEscaped(append(append(b, name...), `="`...), value, true)
	return Labels(append(b, '"'))
}

// Labeled writes a sample of the current family, whose name gets the suffix. It ignores the family's label names.
func (w *Writer) Labeled(suffix string, value float64, labels ...Labels) {
	w.buf = append(append(append(w.buf, w.family.Name...), suffix...), '{')
	start := len(w.buf)
	for _, l := range labels {
		if l != "" && len(w.buf) > start {
			w.buf = append(w.buf, ',')
		}
		w.buf = append(w.buf, l...)
	}
	w.buf = strconv.AppendFloat(append(w.buf, "} "...), value, 'g', -1, 64)
	w.endLine()
}
