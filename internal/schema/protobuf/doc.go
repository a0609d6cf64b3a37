// Package protobuf implements Protobuf schemas for the registry, and for clients that encode and decode records.
//
// A text or a descriptor becomes a tree of declarations, which is linked and then printed, compared, or used to check payloads.
// The package has its own parser because Confluent's registry and Java clients use Square's Wire, which accepts much that protoc
// rejects, and because each node is charged to the request. The tests compare it with protocompile.
//
// # Message indexes
//
// A record selects its message by its position among the messages of the schema's text. A map field or a group has no position in
// a text, whereas the message that stands for it in a descriptor has one. Conversions keep the positions:
//
//   - The descriptor of a text has those messages last.
//   - The text of a descriptor has an empty placeholder for each of them that precedes another message, and has nested messages
//     before fields. Wire and protoc then count alike. protoc would reject the written-out entry that Confluent's registry prints.
//   - A text that arrives with written-out entries, as from Java, keeps them. Its normalized form has placeholders.
//
// A registration gets a version with the positions of its client. A lookup cannot add one, so it also finds the same declarations
// with other positions (otherNumberings). Decoding and validation therefore consider each message that a record can mean (messagesAt).
package protobuf
