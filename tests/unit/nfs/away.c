/* Who is cut off, and what is remembered of it. */
#include "access-server/nfs/fence/away_record.h"

#include <criterion/criterion.h>

#include "access-server/nfs/listen/liveness.h"
#include "access-server/volume/volume.h"

#define LATER (200 + VOL_TIMES_AHEAD)

static struct away a;

/* As the next server reads it. */
static void comes_back(void)
{
	static uint8_t bytes[AWAY_BYTES_MAX];
	const size_t len = away_encode(&a, bytes);

	a = (struct away){0};
	cr_assert(away_decode(&a, (struct span){bytes, (uint32_t)len}));
}

static void is_cut_off(uint64_t ino, uint64_t mtime, uint32_t era)
{
	away_add(&a, ino, mtime, era);
	a.file[a.n - 1].found = mtime;
	cr_assert(away_confirm(&a));
}

Test(nfs_away, what_others_have_written_since_is_lost)
{
	is_cut_off(5, 100, 7);
	is_cut_off(6, 100, 7);
	is_cut_off(8, 100, 7);
	comes_back();
	cr_assert_eq(a.n, 3);
	a.file[0].found = 100 + VOL_TIMES_AHEAD;
	a.file[1].found = LATER;
	cr_assert(away_judge(&a));
	cr_assert_eq(a.n, 1, "one is as it was, one is gone");
	cr_assert(a.file[0].ino == 6 && a.file[0].mtime == 0 && a.file[0].era == 7);
	comes_back();
	cr_assert_not(away_judge(&a), "for good");
	cr_assert_eq(a.n, 1);
}

/* Somebody wrote it before the client was missed: it may share the file. */
Test(nfs_away, what_has_changed_before_is_not_noted)
{
	away_add(&a, 5, 100, 7);
	a.file[0].found = 99;
	cr_assert_not(away_confirm(&a));
	cr_assert_eq(a.n, 0);
}

Test(nfs_away, who_was_heard_elsewhere_loses_nothing)
{
	is_cut_off(5, 100, 7);
	cr_assert(away_forgive(&a));
	cr_assert_eq(a.n, 0);
	cr_assert_not(away_forgive(&a));
}

/* It lost the file, opened it anew, and is cut off again. */
Test(nfs_away, what_was_opened_since_has_a_later_era)
{
	is_cut_off(5, 100, 7);
	a.file[0].found = LATER;
	cr_assert(away_judge(&a));
	is_cut_off(5, 200, 3);
	cr_assert_eq(a.file[1].era, 8, "whatever a clock says");
	a.file[1].found = 200;
	cr_assert(away_judge(&a));
	cr_assert(a.n == 1 && a.file[0].era == 7, "the older handles stay refused");
	is_cut_off(5, 200, 9);
	a.file[1].found = LATER + 1;
	cr_assert(away_judge(&a));
	cr_assert(a.n == 1 && a.file[0].era == 9);
}

/* P8 */
Test(nfs_away, their_number_is_bounded)
{
	for (unsigned i = 1; i <= 2 * AWAY_FILES_MAX; i++)
		is_cut_off(i, 100, 7);
	cr_assert_eq(a.n, AWAY_FILES_MAX);
	cr_assert_eq(a.file[0].ino, AWAY_FILES_MAX + 1, "the last ones stay");
	comes_back();
	cr_assert_eq(a.n, AWAY_FILES_MAX);
}

/* P9 */
Test(nfs_away, other_bytes_are_no_list)
{
	static const uint8_t bytes[AWAY_BYTES_MAX + AWAY_FILE_BYTES];

	cr_assert_not(away_decode(&a, (struct span){bytes, AWAY_FILE_BYTES + 1}));
	cr_assert_not(away_decode(&a, (struct span){bytes, sizeof(bytes)}));
	cr_assert_eq(a.n, 0);
}

Test(nfs_away, a_client_is_cut_off_if_others_answer)
{
	struct silent conn[] = {{{1}, 25 * NSEC_SEC}, {{1}, 24 * NSEC_SEC}, {{2}, 4 * NSEC_SEC}};

	cr_assert(silent_is_cut_off(conn, 3, 0));
	cr_assert_not(silent_is_cut_off(conn, 3, 2));
	conn[1].ago = NSEC_SEC;
	cr_assert_not(silent_is_cut_off(conn, 3, 0), "it answers over its other connection");
	conn[1].ago = conn[2].ago = 25 * NSEC_SEC;
	cr_assert_not(silent_is_cut_off(conn, 3, 0), "this server is");
	cr_assert(silent_is_cut_off(conn, 2, 0), "there are no others");
}
