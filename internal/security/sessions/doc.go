// Package sessions decides when an authenticated session ends because of its credential. A session is a Kafka
// connection or a sign-in to the console.
//
// # Rules
//
//	the credential                   its sessions
//	--------------                   ------------
//	is removed                       end at once, also those of its earlier versions, and also if it is added again
//	is replaced by another version   end after the rollout time
//	is set to the same version       continue
//	expires                          end at once
//
// The sessions of one version of a credential form a [Group]. A login gets the group when it reads the credential, and
// joins it after the client is verified. So a removal also reaches the logins that are in progress.
//
// A request never calls this package. There is no goroutine, and a timer only for a group whose end is known.
// Table.mu is taken before the locks that the callbacks of members take.
package sessions
