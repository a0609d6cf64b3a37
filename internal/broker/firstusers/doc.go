// Package firstusers adds the SCRAM users of --add-scram to a cluster.
package firstusers
