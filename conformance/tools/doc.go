// Tools compares Kafka's command-line tools with gregor's tools of the same names.
//
//	go -C conformance run ./tools -gregor BINARY -jars FOLDER [-v] [-show] [-real] [TOOL[:LINE]...]
//	go -C conformance run ./tools -gregor BINARY -jars FOLDER -record [TOOL...]
//	go -C conformance run ./tools -gregor BINARY -replay [-v] [TOOL...]
//
// It runs the case files cases/TOOL.txt, or all of them. TOOL:LINE runs only the section that contains the line.
// The files in cases/nightly run only if they are named, or with the argument nightly.
// There are two sides, each with a cluster and a directory of its own. Kafka's tool runs on one side and gregor's on
// the other. The clusters are gregor, or Apache Kafka with -real. -v prints every result. -show runs only Kafka's
// side and prints its results. Each compared step prints "ok NAME" or "FAIL NAME". A run that compares nothing fails.
//
// # Recordings
//
// -record runs the comparison, and writes the normalized results of Kafka's side to recorded/TOOL.txt for each case
// file that passes. The arguments ". nightly" select all files. A recording repeats each step and its input, followed
// by the lines of the standard output ("out") and the standard error ("err"), and the exit code. Of a help text it
// keeps only the names of the options.
//
// -replay runs only gregor's side and compares it with the recordings, so it needs no JVM. gregor's tools also run the
// java steps. A recording that is missing, or that lists other steps than its case file, is an error. TestReplay builds
// gregor and replays all files against brokers on loopback (`go -C conformance test ./tools`). It needs Linux, bash and
// flock, but no network or root. The recordings are those of Kafka 4.4.0.
//
// Record a file again after changing its steps or masks, or a broker response that its tool prints, and review the
// diff. A recorded result must not depend on the machine, the date or the load; see the modifiers varies, unrecorded
// and retry.
//
// The replay does not replace the `tools` suite. It reads each effect with gregor's tools, whereas the suite uses
// Kafka's. It also does not compare the steps that are marked `unrecorded`, or the values that are marked `varies`.
//
// # Case files
//
// A step starts in the first column. Its modifiers follow on indented lines. A line that starts with # is a comment.
//
//	cluster single
//	topic orders 3
//
//	$ kafka-console-producer --bootstrap-server $BROKER --topic orders
//	  < first line
//	  < second line
//	java kafka-console-consumer --bootstrap-server $BROKER --topic orders --from-beginning --max-messages 2
//	  sort
//	  want first line
//
// Words are separated by spaces. 'Single quotes' are literal. "Double quotes" take Go's escapes and variables.
//
// # Steps
//
//	cluster KIND [KEY=VALUE...]  starts a section, with new clusters and directories. KIND is none, single or three.
//	                             The settings override the broker configuration; an empty value removes a key.
//	$ TOOL ARGS...               runs Kafka's tool on one side and gregor's on the other, and compares the results.
//	java TOOL ARGS...            runs Kafka's tool on both sides and compares the results, which shows an effect.
//	sh SCRIPT                    runs the rest of the line with bash in $DIR on both sides, and compares the results.
//	gregor ARGS...               runs gregor with GREGOR_BROKER set on both sides. It must succeed.
//	file NAME                    writes the step's input to $DIR/NAME.
//	topic NAME N [KEY=VALUE...]  creates a topic with N partitions, or with an assignment such as 1:2,2:3.
//	produce TOPIC [KEY=VALUE...] writes one record per input line: PARTITION TIMESTAMP KEY VALUE [HEADER=VALUE...].
//	                             The word null is null. The settings are transaction=ID and end=commit|abort|open.
//	commit GROUP TOPIC:PARTITION=OFFSET...  commits offsets.
//	streams join GROUP TOPIC     adds a member to a streams group of a single node, and waits for its tasks.
//	streams leave GROUP          removes that member.
//	node stop|start N            shuts a node down, or starts it again.
//	interrupt NAME               sends SIGTERM to a background step and compares its results.
//
// # Modifiers
//
//	< TEXT            adds a line to the standard input. Variables are expanded.
//	<< "TEXT"         adds the bytes of a quoted word to the standard input, without a line end.
//	want REGEXP       must match the result of both sides: standard output, standard error and a last line "exit N".
//	                  A dot also matches a line end, and ^ and $ match at each line.
//	sort              sorts the lines, for output whose order varies between runs of Kafka's tool.
//	mask REGEXP       replaces each match, or its groups if it has any, with "*". UUID stands for a Kafka ID.
//	squeeze           replaces runs of spaces with one, for tables whose masked values vary in width.
//	set NAME REGEXP   stores the first group of the match in the side's variable $NAME.
//	retry             repeats the step until it passes, for at most 30 seconds. The step must change nothing.
//	help              compares only the exit code and checks that gregor lists every option that Kafka lists.
//	differs REASON    marks an intended difference. The results must differ, and must match the next two modifiers.
//	kafka REGEXP      must match the result of Kafka's side.
//	gregor REGEXP     must match the result of gregor's side.
//	background NAME   leaves the step running, until an interrupt step or the end of the section.
//	process           runs Kafka's tool in a JVM of its own, in $DIR. All other Java steps share one JVM.
//	varies REGEXP     is a mask for recordings only, for values that both sides share but that change between runs.
//	unrecorded REASON keeps the result out of the recording. A replay runs the step, and checks only want and gregor.
//
// # Clusters and variables
//
// Nodes have the IDs 1 to 3, both roles, two log directories and the standard authorizer. Clients of $BROKER are super
// users. Clients of $SASL authenticate with $DIR/alice.properties, and have no rights until a case grants them.
//
//	$DIR                       the side's directory. Name files as $DIR/NAME, because the JVM has one working directory.
//	$BROKER, $BROKER1...       client addresses; $PORT1... are their ports.
//	$CONTROLLER, $CONTROLLER1..., $CONTROLLERS, $SASL, $SASL1...   further addresses.
//	$FREE1 to $FREE4           unused ports.
//	$CLUSTER_ID, $GREGOR       the cluster's ID, and the binary.
//
// Node 1 has the configuration $DIR/node1.properties and the log directories $DIR/node1/a and $DIR/node1/b.
//
// # Comparison
//
// The values of the side's variables are replaced with their names. Tables of options and "usage:" paragraphs are
// reduced to a marker, and stack frames are removed. Then the exit code and the standard output must be equal. The
// standard error must be equal too, except that gregor may omit "Caused by:" lines, log messages that do not start
// with an exception, and exceptions that the client library logs. It may add "[TIME] WARN" lines. The prefix
// "[TIME] ERROR" is ignored.
package main
