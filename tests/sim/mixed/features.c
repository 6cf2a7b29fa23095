#include "tests/sim/mixed/features.h"

#include <stdio.h>

static const char *const features[] = {
#define X(name, text, ...) text,
	FEATURE_LIST(X)
#undef X
};

static const char *const faults[FAULT_CLASSES] = {
	"crash", "site", "cut", "pause", "packets", "slow", "blackout",
	"rot", "sync", "wipe", "rollback", "vote", "fill",
};

void met_print(const char *title, struct met met)
{
	fputs(title, stdout);
	for (unsigned i = 0; i < FEATURES; i++)
		if (met.features >> i & 1)
			printf(" %s", features[i]);
	for (unsigned i = 0; i < FAULT_CLASSES; i++)
		if (met.faults >> i & 1)
			printf(" %s", faults[i]);
	putchar('\n');
}

void pairs_add(struct pairs *p, struct met met)
{
	for (unsigned a = 0; a < FEATURES; a++) {
		if (!(met.features >> a & 1))
			continue;
		for (unsigned b = 0; b < FEATURES; b++)
			p->features[a][b] += (met.features >> b & 1) != 0;
		for (unsigned b = 0; b < FAULT_CLASSES; b++)
			p->faults[a][b] += met.faults >> b & 1;
	}
}

bool pairs_complete(const struct pairs *p)
{
	for (unsigned a = 0; a < FEATURES; a++)
		for (unsigned b = 0; b < a; b++)
			if (p->features[a][b] == 0)
				return false;
	return true;
}

static void print_head(const char *const *names, unsigned n)
{
	printf("%-11s", "");
	for (unsigned i = 0; i < n; i++)
		printf(" %5.5s", names[i]);
	putchar('\n');
}

static void print_row(unsigned feature, const uint32_t *runs, unsigned n)
{
	printf("%-11s", features[feature]);
	for (unsigned i = 0; i < n; i++)
		printf(" %5" PRIu32, runs[i]);
	putchar('\n');
}

/* Returns how many it has named. */
static unsigned print_unmet(unsigned feature, const uint32_t *runs, const char *const *names, unsigned n)
{
	unsigned unmet = 0;

	for (unsigned i = 0; i < n; i++)
		if (runs[i] == 0) {
			printf(" %s+%s", features[feature], names[i]);
			unmet++;
		}
	return unmet;
}

void pairs_print(const struct pairs *p)
{
	unsigned unmet = 0;

	puts("runs in which two features have worked; the last number of a row is for that feature alone:");
	print_head(features, FEATURES);
	for (unsigned a = 0; a < FEATURES; a++)
		print_row(a, p->features[a], a + 1);
	puts("runs in which a feature has worked and a fault has happened:");
	print_head(faults, FAULT_CLASSES);
	for (unsigned a = 0; a < FEATURES; a++)
		print_row(a, p->faults[a], FAULT_CLASSES);
	printf("never met:");
	for (unsigned a = 0; a < FEATURES; a++)
		unmet += print_unmet(a, p->features[a], features, a);
	for (unsigned a = 0; a < FEATURES; a++)
		unmet += print_unmet(a, p->faults[a], faults, FAULT_CLASSES);
	puts(unmet ? "" : " none");
}
