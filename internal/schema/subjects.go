package schema

import "strings"

// TopicOf returns the topic of a subject that is named TOPIC-key or TOPIC-value, and otherwise the subject itself.
func TopicOf(subject string) string {
	for _, suffix := range []string{"-key", "-value"} {
		if name, ok := strings.CutSuffix(subject, suffix); ok && name != "" {
			return name
		}
	}
	return subject
}
