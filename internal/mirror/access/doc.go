// Package access copies the ACLs and the client quotas of a mirror's source, if the mirror's definition asks for them.
//
// # Rules
//
//   - A mirror removes or changes only what it has created. An ACL's record ID shows that (state.ACLID), and for quotas the
//     metadata has the copied values (state.Quota).
//   - Nothing changes after a listing has failed, or if the source has no authorizer.
//   - Changes of ACLs are one batch if they fit. Otherwise those that restrict access come first.
//   - Rights on the cluster are never copied (state.CopyableACL), nor are ACLs that would lock out this cluster's brokers.
package access
