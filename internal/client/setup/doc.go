// Package setup writes the files of a secure cluster, for gregor init. It connects to nothing.
//
// # The folder
//
//	cluster.json   the hosts and options, from which Add and Renew work
//	ca/            the certificate authority; its key never leaves the folder
//	admin/         the administrator's password and client properties
//	monitoring/    a configuration for Prometheus, with the token and the list of nodes
//	node-HOST/     one node: server.properties, node.pem, ca.crt and install.sh; the first one may have the backup's files
//
// # Rules
//
//   - All nodes have the same principal, so a new node changes no other node's super.users. Each has a key of its own.
//   - The controllers never change, so a new node changes no other node's controller.quorum.bootstrap.servers.
//   - An operator may edit the files. Only node.pem, cluster.json and the list for Prometheus are ever replaced.
//   - cluster.json is written last, so it lists only nodes whose folders are complete.
package setup
