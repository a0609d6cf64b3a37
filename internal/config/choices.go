package config

import "slices"

// Allowed says in words which values the key accepts.
func (k *Key) Allowed() string { return k.want() }

// Choices returns the values of a key that has a fixed set of them, and otherwise nil. For a list, they are its possible items.
func (k *Key) Choices() []string {
	if k.Type == TypeBoolean {
		return []string{"true", "false"}
	}
	return slices.Clone(k.rule.oneOf)
}
