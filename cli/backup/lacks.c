/* What belongs to a guest besides its files. A name in a disk's header is only text, and is never opened. */
#include "cli/backup/private.h"
#include "cli/snapshots/header.h"

#define LACKS_MAX 40u
#define HEADER_BYTES 65536u

PRINTF(2, 3) static void lack(struct text_list *lacks, const char *fmt, ...)
{
	char text[2048];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	if (lacks->n <= LACKS_MAX)
		paths_append(lacks, lacks->n < LACKS_MAX ? text : "more");
}

const char *lacks_kind(const struct dirent *e)
{
	return e->d_type == DT_DIR   ? "a directory"
	       : e->d_type == DT_LNK ? "a symbolic link"
	                             : "not a regular file";
}

static void lack_part(struct text_list *lacks, const struct guest_part *part)
{
	const char *state = part->kind == GUEST_PART_TPM_STATE ? "TPM state" : "UEFI variables";
	const char *source = shown(part->source, NULL);

	if (part->kind == GUEST_PART_DISK && part->is_on_datastore)
		lack(lacks, "the disk %s, whose directory needs a backup of its own, of another instant",
		     source);
	else if (part->may_be_here)
		lack(lacks, "the disk %s, unless that pool is its directory: name it by its path", source);
	else if (part->kind == GUEST_PART_DISK)
		lack(lacks, "the disk %s, which is outside the datastore", source);
	else if (!*source)
		lack(lacks, "its %s, which its host keeps outside the datastore", state);
	else
		lack(lacks, "its %s in %s, which is outside %s", state, source,
		     part->is_on_datastore ? "its directory" : "the datastore");
}

void lacks_of_directory(const struct place *guest, struct text_list *lacks)
{
	const struct guest_part_list elsewhere = libvirt_parts_elsewhere(guest->fd, guest->dir);
	struct names names;

	FOR_EACH_IN(part, &elsewhere)
		lack_part(lacks, part);
	if (names_read(guest->fd, &names) == 0)
		for (unsigned i = 0; i < names.n; i++) {
			const struct dirent *e = names.entry[i];

			if (e->d_type != DT_REG && strcmp(e->d_name, SNAPSHOTS_DIR) != 0)
				lack(lacks, "%s, which is %s", shown(e->d_name, NULL), lacks_kind(e));
		}
	names_free(&names);
}

/* By the text alone. libvirt writes absolute names, and Proxmox VE names such as ../VMID/FILE. */
const char *name_within(const char *dir, const char *name)
{
	const char *own = strrchr(dir, '/') + 1;
	const char *const prefixes[] = {"", "./", arena_printf(ctl_arena(), "%s/", dir),
	                                arena_printf(ctl_arena(), "../%s/", own)};

	for (unsigned i = 0; i < ARRAY_LEN(prefixes); i++)
		if (strncmp(name, prefixes[i], strlen(prefixes[i])) == 0 &&
		    !strchr(name + strlen(prefixes[i]), '/'))
			return name + strlen(prefixes[i]);
	return NULL;
}

static void lack_named(const struct place *guest, struct manifest *m, const struct saved *s, const char *kind,
                       const struct header_name *name)
{
	const char *beside = name_within(guest->dir, name->text);

	if (name->is_there && !(beside && manifest_file(m, beside)))
		lack(&m->lacks, "the %s file \"%s\" of %s, unless that is a raw disk", kind,
		     shown(name->text, NULL), shown(s->name, NULL));
}

/* From the backup, so that nothing is read of a disk that has not changed. */
bool lacks_of_disk(const struct place *guest, const struct history *h, struct run *r, const struct saved *s)
{
	const uint32_t len = (uint32_t)MIN(s->size, (uint64_t)HEADER_BYTES);
	uint8_t *start = mem_new(HEADER_BYTES);
	struct header inner;
	struct layers *l;
	char *fault = layers_open(h, r, s, false, &l);
	const int rc = fault ? 0 : layers_read(l, 0, len, start);
	const bool good = (!fault && rc == 0) ||
	                  fail("cannot read the backup of %s: %s; begin a new chain with --full-every 0s",
	                       shown(h->path, s->name), fault ? fault : err_text(rc));

	header_parse((struct span){start, len}, &inner);
	inner.backing.is_there |= inner.damaged;
	lack_named(guest, &r->m, s, "backing", &inner.backing);
	lack_named(guest, &r->m, s, "data", &inner.data_file);
	layers_close(l);
	mem_free(fault);
	mem_free(start);
	return good;
}

static void look_at_config(struct manifest *m, struct span text)
{
	struct proxmox_disk_list disks;

	if (!proxmox_config_disks(text, &disks))
		lack(&m->lacks, "a configuration that can be read: the saved one is damaged");
	FOR_EACH_IN(disk, &disks) {
		const char *slash = strrchr(disk->volume, '/');

		if (!disk->in_own_storage || !slash || !manifest_file(m, slash + 1))
			lack(&m->lacks, "%s, which is on %s", disk->key, shown(disk->volume, NULL));
	}
}

bool lacks_of_proxmox(const struct place *guest, int run_dir, struct manifest *m)
{
	struct span text;
	int rc = proxmox_config_read(guest->fd, guest->dir, &text);

	if (rc == -ENOENT || rc == -EACCES)
		lack(&m->lacks, "its configuration of Proxmox VE, %s",
		     rc == -ENOENT ? "which no node has saved" : "which only root can read");
	if (rc == -EPERM)
		lack(&m->lacks,
		     "its configuration of Proxmox VE, since the storage's directory \"guests\" is not "
		     "root's with mode 0700");
	if (rc == -ENOENT || rc == -EACCES || rc == -EPERM || rc == -ENOTDIR)
		return true;
	if (rc == 0)
		rc = plain_write(run_dir, CONFIG_FILE, text);
	if (rc == 0) {
		uint8_t *digest = arena_alloc(ctl_arena(), TLS_DIGEST_BYTES);

		tls_digest(text, digest);
		FIELD_SET(m, config,
		          ((struct stored){.bytes = text.len, .sha256 = {digest, TLS_DIGEST_BYTES}}));
		look_at_config(m, text);
	}
	span_free(&text);
	return rc == 0 ||
	       fail("cannot copy the saved configuration of %s: %s", shown(guest->dir, NULL), err_text(rc));
}
