package store

import "strings"

const (
	// DefaultContext is the context of subjects without a prefix.
	DefaultContext = "."
	// GlobalScope has the config and the mode for all contexts.
	GlobalScope = ":.__GLOBAL:"
)

// Split returns the context of a subject such as ":.staging:orders-value", and its name in that context. The name is empty for
// the scope of a whole context.
func Split(subject string) (context, name string) {
	if !strings.HasPrefix(subject, ":.") {
		return DefaultContext, subject
	}
	context, name, _ = strings.Cut(subject[1:], ":")
	return context, name
}

// Join is the inverse of Split. It omits the default context.
func Join(context, name string) string {
	if context == DefaultContext {
		return name
	}
	return ":" + context + ":" + name
}

// ContextOf returns the context of a subject.
func ContextOf(subject string) string {
	context, _ := Split(subject)
	return context
}

// Qualify returns the subject that a name means in a context, unless the name has its own.
func Qualify(context, subject string) string {
	if strings.HasPrefix(subject, ":.") {
		return Join(Split(subject))
	}
	return Join(context, subject)
}

// InScope reports whether a subject is scope, or belongs to the context that scope stands for.
func InScope(subject, scope string) bool {
	context, name := Split(scope)
	return subject == scope || name == "" && ContextOf(subject) == context || scope == GlobalScope
}
