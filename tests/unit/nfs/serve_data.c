/* Data over NFS: what a client may rely on when WRITE and COMMIT are answered, and who is refused. */
#include <criterion/criterion.h>
#include <sys/stat.h>

#include "access-server/nfs/shared.h"
#include "tests/unit/nfs/calls.h"
#include "tests/unit/volume/world.h"

static uint8_t data[4096];

static void begin(void)
{
	static const struct nfs_config config = {.cluster = 9, .clients = ""};

	world_up();
	server = nfs_new(&w.env, w.volume, w.session, &config);
}

static void end(void)
{
	world_down();
	calls_end();
}

TestSuite(nfs_data, .init = begin, .fini = end);

static void go_on(nsec_t time)
{
	for (nsec_t until = w.now + time; w.now < until;) {
		pass(MIN(until - w.now, 100 * NSEC_MSEC));
		nfs_tick(server, w.now);
	}
}

/* The same while core servers answer. */
static void go_on_served(nsec_t time)
{
	for (nsec_t until = w.now + time; w.now < until;) {
		go_on(MIN(until - w.now, NSEC_SEC));
		for (server_id_t s = 11; s <= 31; s += 10)
			ack(s);
	}
}

static struct sent *write_at(unsigned number, struct nfs3_fh fh, uint64_t off, enum nfs3_stable stable)
{
	union nfs3_args a = {.write = {.file = fh, .offset = off, .count = sizeof(data), .stable = stable,
	                               .data = {data, sizeof(data)}}};
	struct sent *r = call_nfs(number, NFS3_PROC_write, &a);

	settle();
	return r;
}

static struct sent *commit(unsigned number, struct nfs3_fh fh)
{
	union nfs3_args a = {.commit = {.file = fh}};
	struct sent *r = call_nfs(number, NFS3_PROC_commit, &a);

	settle();
	return r;
}

static struct sent *getattr(unsigned number, struct nfs3_fh fh)
{
	union nfs3_args a = {.getattr = {.file = fh}};
	struct sent *r = call_nfs(number, NFS3_PROC_getattr, &a);

	settle();
	return r;
}

static struct nfs3_fh handle(void)
{
	return handle_make(server, INO, 0);
}

/* P1 */
Test(nfs_data, a_stable_write_is_answered_when_two_sites_have_it)
{
	struct sent *write = write_at(1, handle(), 0, NFS3_FILE_SYNC);

	cr_assert(!write->done);
	ack(11);
	settle();
	cr_assert(!write->done);
	ack(21);
	settle();
	cr_assert(write->done);
	cr_assert_eq(write->res.status, NFS3_OK);
	cr_assert_eq(write->res.write.committed, NFS3_FILE_SYNC);
	cr_assert_eq(write->res.write.count, sizeof(data));
}

Test(nfs_data, an_unstable_write_is_answered_at_once_and_a_commit_when_it_is_durable)
{
	struct sent *write = write_at(1, handle(), 0, NFS3_UNSTABLE), *sync;

	cr_assert(write->done);
	cr_assert_eq(write->res.write.committed, NFS3_UNSTABLE);
	sync = commit(2, handle());
	cr_assert(!sync->done);
	ack(11);
	ack(21);
	settle();
	cr_assert(sync->done);
	cr_assert_eq(sync->res.status, NFS3_OK);
	cr_assert_eq(sync->res.commit.verifier, write->res.write.verifier);
}

/* A connection was lost, and the client sends again: both copies get the answer, and the data is written once.
 */
Test(nfs_data, a_repeated_write_happens_once)
{
	struct sent *first = write_at(1, handle(), 0, NFS3_FILE_SYNC), *again, *late;
	unsigned wrotes = w.wrotes;

	again = write_at(1, handle(), 0, NFS3_FILE_SYNC);
	cr_assert_eq(w.wrotes, wrotes);
	ack(11);
	ack(21);
	settle();
	cr_assert(first->done && again->done);
	cr_assert_eq(again->res.status, NFS3_OK);
	wrotes = w.wrotes;
	late = write_at(1, handle(), 0, NFS3_FILE_SYNC);
	cr_assert(late->done);
	cr_assert_eq(late->res.write.count, sizeof(data));
	cr_assert_eq(w.wrotes, wrotes);

	/* A client that has started anew counts from the same number, and has other data. */
	data[0]++;
	late = write_at(1, handle(), 0, NFS3_FILE_SYNC);
	cr_assert(!late->done);
	cr_assert_gt(w.wrotes, wrotes);
}

/* Linux before 5.1 puts the present second into the credential, each time that it sends a call. */
Test(nfs_data, a_write_that_is_repeated_with_a_new_stamp_happens_once)
{
	unsigned wrotes;

	w.mode = 0666;
	write_at(1, handle(), 0, NFS3_FILE_SYNC);
	ack(11);
	ack(21);
	settle();
	wrotes = w.wrotes;
	calls_stamp++;
	cr_assert(write_at(1, handle(), 0, NFS3_FILE_SYNC)->done);
	cr_assert_eq(w.wrotes, wrotes);
	calls_uid++;
	cr_assert(!write_at(1, handle(), 0, NFS3_FILE_SYNC)->done, "another user's call is another call");
}

/* A9: the machine was started elsewhere meanwhile. Its old host gets nothing any more by what it had open,
 * another client does, and so does whoever looks the file up again. The verifier changes, since data may be
 * gone. */
Test(nfs_data, a_ghost_is_refused)
{
	struct sent *write = write_at(1, handle(), 0, NFS3_UNSTABLE), *again;
	uint64_t before = write->res.write.verifier;
	const struct nfs_client_addr ghost = {.ip = {[15] = 1}};
	struct nfs3_fh anew;

	cr_assert(write->done);
	w.lost = true;
	session_ends();
	w.lost = false;
	cr_assert_eq(write_at(2, handle(), 0, NFS3_FILE_SYNC)->res.status, NFS3_STALE);
	cr_assert_eq(getattr(3, handle())->res.status, NFS3_STALE);
	anew = writers_handle(server, &ghost, INO);
	cr_assert_eq(getattr(4, anew)->res.status, NFS3_OK);
	again = write_at(5, anew, 0, NFS3_UNSTABLE);
	cr_assert_eq(again->res.status, NFS3_OK);
	cr_assert_neq(again->res.write.verifier, before);
	cr_assert_eq(write_at(6, handle(), 0, NFS3_UNSTABLE)->res.status, NFS3_STALE);
	calls_from = 2;
	cr_assert_eq(getattr(7, handle())->res.status, NFS3_OK);
}

/* However long the site was cut off, and however often the ghost tried meanwhile. */
Test(nfs_data, a_ghost_is_refused_after_a_long_cut)
{
	cr_assert_eq(write_at(1, handle(), 0, NFS3_UNSTABLE)->res.status, NFS3_OK);
	w.mute = true;
	go_on_served(360 * NSEC_SEC);
	cr_assert_eq(getattr(2, handle())->done, false);
	w.mute = false;
	w.lost = true;
	session_ends();
	w.lost = false;
	cr_assert_eq(write_at(3, handle(), 0, NFS3_UNSTABLE)->res.status, NFS3_STALE);
}

Test(nfs_data, a_ghost_is_refused_after_very_many_files_were_written)
{
	const struct nfs_client_addr other = {.ip = {[15] = 2}};

	cr_assert_eq(write_at(1, handle(), 0, NFS3_UNSTABLE)->res.status, NFS3_OK);
	w.lost = true;
	session_ends();
	w.lost = false;
	cr_assert_eq(write_at(2, handle(), 0, NFS3_UNSTABLE)->res.status, NFS3_STALE);
	for (uint64_t i = 0; i < 70000; i++)
		writers_adopt(server, &other, 1000 + i, 0);
	cr_assert_eq(writers_count(server), 65536);
	cr_assert_eq(write_at(3, handle(), 0, NFS3_UNSTABLE)->res.status, NFS3_STALE);
}

/* Its call was let in before it was known that the file is lost, and waits while another one finds out. */
static void refuse_one_that_waited(enum nfs3_proc proc, const union nfs3_args *args)
{
	struct sent *late;

	cr_assert_eq(write_at(1, handle(), 0, NFS3_UNSTABLE)->res.status, NFS3_OK);
	w.mute = true;
	go_on(6 * NSEC_SEC);
	late = call_nfs(2, proc, args);
	w.no_inode = w.lost = true;
	w.mute = false;
	session_ends();
	cr_assert(!late->done);
	cr_assert_eq(getattr(3, handle())->res.status, NFS3_STALE);
	w.lost = false;
	inode_answered();
	cr_assert(late->done);
	cr_assert_eq(late->res.status, NFS3_STALE);
}

Test(nfs_data, a_write_of_a_ghost_that_waited_is_refused)
{
	refuse_one_that_waited(NFS3_PROC_write, &(union nfs3_args){
		.write = {.file = handle(), .count = sizeof(data), .data = {data, sizeof(data)}}});
}

Test(nfs_data, a_cut_of_a_ghost_that_waited_is_refused)
{
	refuse_one_that_waited(NFS3_PROC_setattr, &(union nfs3_args){
		.setattr = {.file = handle(), .attr = {.set_size = true}}});
}

/* Without a session nothing is served. Silence would have some clients give up. */
Test(nfs_data, a_call_that_waits_for_long_is_to_be_repeated)
{
	struct sent *call;

	w.mute = true;
	go_on(6 * NSEC_SEC);
	call = getattr(1, handle());
	go_on(7 * NSEC_SEC);
	cr_assert(!call->done);
	go_on(3 * NSEC_SEC);
	cr_assert(call->done);
	cr_assert_eq(call->res.status, NFS3_JUKEBOX);
	w.mute = false;
}

/* QEMU would hand JUKEBOX to its guest as a disk error. */
Test(nfs_data, libnfs_waits_however_long_it_takes)
{
	struct sent *first, *later;

	calls_machine = "libnfs";
	w.mute = true;
	go_on(6 * NSEC_SEC);
	first = getattr(1, handle());
	go_on(30 * NSEC_SEC);
	cr_assert(!first->done);
	w.mute = false;
	go_on(3 * NSEC_SEC);
	cr_assert(first->done && first->res.status == NFS3_OK);
	later = write_at(2, handle(), 0, NFS3_UNSTABLE);
	go_on(30 * NSEC_SEC);
	cr_assert(!later->done, "no replica has answered");
	go_on_served(2 * NSEC_SEC);
	cr_assert(later->done && later->res.status == NFS3_OK);
}

/* A write that nobody waits for must not happen much later. One that was resent on a new connection must. */
Test(nfs_data, a_call_of_libnfs_is_cut_short_once_its_connection_has_ended)
{
	struct sent *first, *resent;

	calls_machine = "libnfs";
	w.mute = true;
	go_on(6 * NSEC_SEC);
	first = write_at(1, handle(), 0, NFS3_UNSTABLE);
	go_on(12 * NSEC_SEC);
	first->call.abandoned = true;
	resent = write_at(1, handle(), 0, NFS3_UNSTABLE);
	go_on(12 * NSEC_SEC);
	cr_assert(first->done && first->res.status == NFS3_JUKEBOX);
	cr_assert(!resent->done);
	w.mute = false;
	go_on_served(4 * NSEC_SEC);
	cr_assert(resent->done && resent->res.status == NFS3_OK);
}

/* The service address moved while a write waited here. The client writes at the next server: a late write here
 * would undo that. */
Test(nfs_data, a_write_that_waits_does_not_happen_when_the_client_has_left)
{
	struct sent *write;
	unsigned wrotes;

	w.mute = true;
	go_on(6 * NSEC_SEC);
	wrotes = w.wrotes;
	write = write_at(1, handle(), 0, NFS3_FILE_SYNC);
	cr_assert(!write->done);
	nfs_left(server, &write->call);
	settle();
	w.mute = false;
	go_on(3 * NSEC_SEC);
	cr_assert(write->done);
	cr_assert_eq(w.wrotes, wrotes);
}

/* The same with a file that is to be cut, and has to be recovered first. */
Test(nfs_data, a_cut_that_waits_does_not_happen_when_the_client_has_left)
{
	union nfs3_args empty = {.setattr = {.file = handle(), .attr = {.set_size = true}}};
	struct sent *cut;

	w.size = sizeof(data);
	w.meta = true;
	cr_assert(getattr(1, handle())->done);
	w.recover = w.quiet = true;
	cut = call_nfs(2, NFS3_PROC_setattr, &empty);
	settle();
	cr_assert(!cut->done);
	nfs_left(server, &cut->call);
	settle();
	cr_assert(cut->done);
}

Test(nfs_data, handles_are_checked)
{
	struct nfs3_fh broken = handle(), elsewhere = handle_make(server, INO, 0), empty = {0};
	struct nfs other = *server;

	broken.data[20] ^= 1;
	other.config.cluster = 8;
	elsewhere = handle_make(&other, INO, 0);
	cr_assert_eq(getattr(1, broken)->res.status, NFS3_BADHANDLE);
	cr_assert_eq(getattr(2, empty)->res.status, NFS3_BADHANDLE);
	cr_assert_eq(getattr(3, elsewhere)->res.status, NFS3_STALE);
	cr_assert_eq(getattr(4, handle())->res.status, NFS3_OK);
}

Test(nfs_data, the_largest_size_of_a_file_is_told)
{
	struct sent *info = call_nfs(1, NFS3_PROC_fsinfo, &(union nfs3_args){.fsinfo.file = handle()});

	settle();
	cr_assert_eq(info->res.fsinfo.file_bytes_max, FILE_BYTES_MAX);
}

Test(nfs_data, modes_are_obeyed)
{
	calls_uid = 1000;
	w.mode = 0644;
	cr_assert_eq(write_at(1, handle(), 0, NFS3_UNSTABLE)->res.status, NFS3_ACCES);
	calls_uid = 0;
	cr_assert_eq(write_at(2, handle(), 0, NFS3_UNSTABLE)->res.status, NFS3_OK);
}

static enum nfs3_status reads_with(unsigned number, uint32_t mode)
{
	union nfs3_args a = {.read = {.file = handle(), .count = 4096}};
	struct sent *r;

	w.mode = mode;
	r = call_nfs(number, NFS3_PROC_read, &a);
	settle();
	return r->res.status;
}

/* Its pages have to come from somewhere. */
Test(nfs_data, who_may_execute_a_file_may_read_it)
{
	calls_uid = 1000;
	cr_assert_eq(reads_with(1, 0711), NFS3_OK);
}

Test(nfs_data, who_may_do_neither_may_not)
{
	calls_uid = 1000;
	cr_assert_eq(reads_with(1, 0700), NFS3_ACCES);
}

/* The file grows between the read and its answer. Neither data nor the end is an error to Linux, and the end
 * together with a larger size would make it read zeros. */
Test(nfs_data, a_read_without_data_is_at_the_end)
{
	const union nfs3_args at_end = {.read = {.file = handle(), .offset = sizeof(data), .count = 4096}};
	struct sent *read;

	w.meta = true;
	write_at(1, handle(), 0, NFS3_UNSTABLE);
	read = call_nfs(2, NFS3_PROC_read, &at_end);
	cr_assert_eq(write_at(3, handle(), sizeof(data), NFS3_UNSTABLE)->res.status, NFS3_OK);
	cr_assert(read->done);
	cr_assert_eq(read->res.read.count, 0);
	cr_assert(read->res.read.eof);
	cr_assert_not(read->res.read.attr.known);
	read = call_nfs(4, NFS3_PROC_read, &(union nfs3_args){.read = {.file = handle()}});
	settle();
	cr_assert(read->done && !read->res.read.eof, "it asked for no data");
}

static unsigned files_known(void)
{
	struct vol_stats s;

	vol_get_stats(w.volume, &s);
	return (unsigned)s.files;
}

/* Copying very many files would fill the memory. */
Test(nfs_data, a_file_that_was_written_is_forgotten)
{
	write_at(1, handle(), 0, NFS3_UNSTABLE);
	for (uint64_t i = 0; i < 50000; i++)
		inode_lru_touch(server, 1000 + i);
	cr_assert_eq(files_known(), 1);
	go_on_served(302 * NSEC_SEC);
	cr_assert_eq(writers_count(server), 0);
	recall(LEASE_NONE, 1);
	go_on_served(3 * NSEC_SEC);
	cr_assert_eq(files_known(), 0);
}

/* Once a client writes a file, a write asks nobody but core servers: the leader may be far away. */
Test(nfs_data, the_next_write_asks_no_leader)
{
	w.meta = true;
	write_at(1, handle(), 0, NFS3_UNSTABLE);
	ack(11);
	ack(21);
	ack(31);
	settle();
	w.no_inode = true;
	cr_assert(write_at(2, handle(), 0, NFS3_UNSTABLE)->done);
}
