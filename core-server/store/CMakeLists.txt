dc_library(dc_store store.c format/format.c index/index.c space/space.c space/holes.c write/submit.c write/prepare.c format/record.c write/commit.c index/apply.c
	checkpoint/checkpoint.c index/save.c checkpoint/pace.c read/read.c open/replay.c open/open.c index/walk.c write/throttle.c read/read_queue.c space/grow.c
	LIBS dc_wire dc_schedule dc_kv_mem)
