dc_library(dc_store store.c format.c index.c space.c holes.c submit.c prepare.c record.c journal.c apply.c
	checkpoint.c checkpoint_index.c checkpoint_pace.c read.c replay.c open.c walk.c throttle.c read_queue.c grow.c
	LIBS dc_wire dc_schedule dc_kv_mem)
