package schema

import "strings"

// TopicOf returns the topic of a subject that is named TOPIC-key or TOPIC-value, and otherwise the subject itself.
// It ignores a context, as in :.staging:orders-value.
func TopicOf(subject string) string {
	if strings.HasPrefix(subject, ":.") {
		_, subject, _ = strings.Cut(subject[1:], ":")
	}
	for _, suffix := range []string{"-key", "-value"} {
		if name, ok := strings.CutSuffix(subject, suffix); ok && name != "" {
			return name
		}
	}
	return subject
}
