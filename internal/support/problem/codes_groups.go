package problem

// The problems of groups.
var (
	// Records were deleted before a group had read them. Its committed offset is below the log start offset, so its
	// consumers continue where `auto.offset.reset` says. A single offset is not reported, because it is usually a
	// transaction marker.
	//
	// By itself: It ends when the group commits a later offset.
	//
	// What to do: `gregor groups describe` shows the partitions. Lengthen the retention if the group needs more time. Run
	// `gregor groups reset GROUP --to beginning` so that it reads the remaining records, or delete a group that you no
	// longer use.
	DeletedUnread = define("deleted-unread", Retention, Notice)
)
