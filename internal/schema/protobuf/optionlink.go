package protobuf

import (
	"slices"
	"strings"
)

// optionMessages names the message of descriptor.proto that defines the options of each kind of declaration.
var optionMessages = [argumentNode + 1]string{
	fileNode: "FileOptions", messageNode: "MessageOptions", fieldNode: "FieldOptions", oneofNode: "OneofOptions", enumNode: "EnumOptions",
	constantNode: "EnumValueOptions", extensionsNode: "ExtensionRangeOptions", serviceNode: "ServiceOptions", methodNode: "MethodOptions",
}

// keptOptions are the standard options that Confluent's registry takes from a descriptor, in the order in which it prints them.
var keptOptions = []string{
	"java_package", "java_outer_classname", "java_multiple_files", "java_generate_equals_and_hash", "java_string_check_utf8", "optimize_for",
	"go_package", "cc_generic_services", "java_generic_services", "py_generic_services", "no_standard_descriptor_accessor", "allow_alias",
	"ctype", "packed", "jstype", "deprecated", "cc_enable_arenas", "objc_class_prefix", "csharp_namespace", "swift_prefix", "php_class_prefix",
	"php_namespace", "php_metadata_namespace", "ruby_package", "map_entry", "idempotency_level", "debug_redact", "retention", "targets",
	"edition_defaults", "declaration", "features", "feature_support", "verification", "default", "json_name",
}

// rank returns the position in keptOptions, or its length.
func (o *option) rank() int {
	if i := slices.IndexFunc(keptOptions, o.is); i >= 0 {
		return i
	}
	return len(keptOptions)
}

// linkOptions finds the definitions of a declaration's options. As at Confluent's registry, they may be missing.
func (l *linker) linkOptions(n *node) {
	if len(n.options) == 0 || n.kind == extendNode {
		n.options = nil // Wire accepts options in an extend block, and drops them
		return
	}
	definitions, _ := l.find("google/protobuf/descriptor.proto") // it is built in
	definition := definitions.symbols["google.protobuf."+optionMessages[n.kind]]
	if first := n.options[0]; first.form == encodedForm {
		decoded := slices.DeleteFunc(l.decodeOptions(definition, []byte(first.text), 0), func(o *option) bool { return o.is("uninterpreted_option") })
		slices.SortStableFunc(decoded, func(a, b *option) int { return a.rank() - b.rank() })
		n.options = append(decoded, n.options[1:]...)
	}
	scope := n
	if n.parent != nil {
		scope = n.parent.scope()
	}
	copies := 1
	if n.kind == extensionsNode { // each range gets the options
		copies = len(n.children)
	}
	size := l.linkMembers(n.options, definition, scope, int(n.depth))
	l.charge((copies-1)*size/16, (copies-1)*size)
	if slices.ContainsFunc(n.options, (*option).hasExtensionAfterField) {
		n.options, l.needsRepair = fold(n.options), true
	}
	if n.kind != fieldNode {
		return
	}
	// The default value and the JSON name only look like options, and are printed last.
	slices.SortStableFunc(n.options, func(a, b *option) int {
		return slices.IndexFunc(fieldSettings, a.is) - slices.IndexFunc(fieldSettings, b.is)
	})
	for _, o := range n.options {
		if o.is("default") {
			o.field = n
		}
		switch isText := o.is("json_name") || o.is("default") && n.isText(); {
		case o.form == wordForm && isText: // Confluent prints bytes without quotes
			o.form = stringForm
		case o.form == stringForm && o.is("default") && !isText && isWord(o.text):
			o.form = wordForm
		}
	}
}

var fieldSettings = []string{"default", "json_name"}

// hasExtensionAfterField reports whether an option has a name such as (a).b.(c), which Wire cannot read.
func (o *option) hasExtensionAfterField() bool {
	return o.form == pathForm && (!o.extension && o.members[0].extension || o.members[0].hasExtensionAfterField())
}

// fold replaces names with several parts by values in braces.
func fold(options []*option) []*option {
	options = slices.Concat((&printer{resolved: true, folded: true}).byName(options)...)
	for _, o := range options {
		o.name = strings.TrimPrefix(o.fullName(), ".")
		if o.hasMembers() {
			o.form, o.members = messageForm, fold(o.members)
		}
	}
	return options
}

// linkMembers finds fields in message, which may be nil. It returns an estimate of the options' printed size.
func (l *linker) linkMembers(options []*option, message, scope *node, depth int) (size int) {
	for _, o := range options {
		switch {
		case strings.Contains(o.name, "/"): // packAny has replaced the valid ones
			l.reject(scope, "the type URL %.200q must name a known message, and be alone in an option of the type google.protobuf.Any", o.name)
		case o.field != nil || message == nil:
		case o.extension:
			if f := l.resolve(l.scope, scope, o.name, true); f != nil && f.parent.target.fullName == message.fullName {
				o.field = f
			}
		case message.byName[o.name] != nil:
			o.field = message.byName[o.name]
		default:
			if f := message.byName[strings.ToLower(o.name)]; f != nil && f.isGroup() {
				o.field = f
			}
		}
		if o.extension && o.field != nil {
			l.charge(len(scope.fullName)/16, 2*len(o.field.fullName))
			first, _, _ := strings.Cut(o.field.fullName, ".")
			o.rooted = o.name[0] == '.' || strings.Contains(scope.fullName+".", "."+first+".") || first == o.field.fullName && scope.byName[first] != nil
		}
		if l.err != nil {
			return 0
		}
		var inner *node
		if o.field != nil && o.field.isMessage() {
			inner = o.field.target
			l.packAny(o, scope)
		}
		size += optionBytes + optionLevelBytes*depth + 2*len(o.fullName()) + literalBytes(o.text) + l.linkMembers(o.members, inner, scope, depth+1)
	}
	return size
}

// packAny replaces { [URL]: {...} }, which Wire cannot read, by the two fields of a google.protobuf.Any.
func (l *linker) packAny(o *option, scope *node) {
	if len(o.members) != 1 || !o.members[0].hasMembers() || o.field.target.fullName != "google.protobuf.Any" {
		return
	}
	content := o.members[0]
	_, name, _ := strings.Cut(content.name, "/")
	if message := l.resolve(l.scope, scope, "."+name, false); message != nil && message.kind == messageNode {
		size := l.linkMembers(content.members, message, scope, 0)
		l.charge(size/16, size+2*optionBytes)
		if l.err == nil {
			o.members = []*option{
				{name: "type_url", form: stringForm, text: content.name},
				{name: "value", form: stringForm, text: string(appendOptions(nil, content.members))},
			}
		}
	}
}
