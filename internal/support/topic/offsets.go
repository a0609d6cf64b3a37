package topic

// A partition that has lost records may not know where its log ended. It then skips OffsetMargin offsets, so that no
// offset names two records. The margin is far more than a page cache holds, and one empty batch can span it.
//
// For the loss of a whole log, the metadata has an offset that the partition has reached. Its leader updates that after
// each OffsetStep offsets, and the rest of the margin covers the time in which it cannot reach the controller.
const (
	OffsetMargin = 1_000_000_000
	OffsetStep   = OffsetMargin / 10
)
