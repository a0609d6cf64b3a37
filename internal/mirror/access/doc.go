// Package access copies the ACLs and the client quotas of a mirror's source, if the mirror's definition asks for them.
// It also compares the readers of the two clusters; see Readers.
//
// # Rules
//
//   - A mirror removes or changes only copies. An ACL's record ID shows that (mirrorstate.Mirror.ACLID), and for
//     quotas the metadata has the copied values (mirrorstate.Quota). A limit that equals the source's becomes a copy,
//     and after a failback so does an ACL.
//   - Nothing changes after a listing has failed, or if the source has no authorizer.
//   - Changes of ACLs are one batch if they fit. Otherwise those that restrict access come first.
//   - Rights on the cluster are never copied (mirrorstate.CopyableACL), nor are ACLs that would lock out this
//     cluster's brokers.
package access
