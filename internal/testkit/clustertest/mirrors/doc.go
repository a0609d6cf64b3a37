// Package mirrors has the cluster tests of mirrors.
//
// # A standby's year
//
// TestYear runs a standby that gets no command except a monthly drill and a final failover. A day is scaled to two
// virtual minutes, and so are the delay and all retention times. Polls and timeouts keep their lengths. The run thus
// has the events of a year in about 12 virtual hours, and cannot show what grows with time alone. Each site is one
// gregor node, and each topic has one partition. `-year.nodes 3` enlarges the standby. That run can fail the last
// check, because a voter removes old metadata segments only after 1,000 entries without a restart.
//
//	go test ./internal/testkit/clustertest/mirrors -v -run TestYear -timeout 1h -year.days 365
//
// The short size runs nine days, and the long size 42.
//
//	when     events                                           checks
//	----     ------                                           ------
//	daily    Transactions, purges, tombstones and offset      In the evening the standby is healthy, ready and equal
//	           commits. A topic with a group and an ACL is      to the source, except during an outage and while a
//	           created, and another is deleted. On half of      recreated topic waits for the delay.
//	           the days, a node is stopped or killed.
//	daily    One mistake: DeleteRecords, a topic deletion, a  After 23 hours the source has lost the records, and
//	           short retention or cleanup.policy=compact.       the copy has them.
//	weekly   A recreated topic, a new SCRAM password, a       The same.
//	           quota for the mirror, and a weekend without
//	           the link, which outlasts the tombstones.
//	monthly  A drill, each time on another day of the week.   It loses no more than the reported lag, and the group
//	                                                            has each commit from before its last reported copy.
//	at the   The source is lost, and the standby fails over.  The same. From the middle third of the run to the
//	  end                                                       last, the average number of files and the average
//	                                                            size of each topic and of the metadata grow by at
//	                                                            most a third.
package mirrors
