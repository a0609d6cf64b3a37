// Package firstusers adds the SCRAM users of --add-scram to a cluster. On a controller of a multi-node cluster, it does
// so in the background.
package firstusers
