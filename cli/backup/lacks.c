/* What belongs to a guest besides its files. A name in a disk's header is only text, and is never opened. */
#include "cli/backup/private.h"
#include "cli/snapshots/header.h"

#include <regex.h>

#define LACKS_MAX 40u
#define HEADER_BYTES 65536u
#define PROXMOX_DISK "^(ide|sata|scsi|virtio|efidisk|tpmstate|rootfs|mp|unused)[0-9]*: *"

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

void lacks_of_directory(const struct place *guest, struct text_list *lacks)
{
	struct names names;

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

/* --- Proxmox VE: STORAGE/images/VMID, and STORAGE/guests/VMID.json (Copies.pm) --- */

#define PROXMOX_STORAGE_FIELDS(X) X(TEXT, name, MAP_KEY) X(TEXT, path, OPTIONAL)
SCHEMA(proxmox_storage, PROXMOX_STORAGE_FIELDS);

#define PROXMOX_GUEST_FIELDS(X) X(TEXT, config) X(MAP(proxmox_storage), storages, OPTIONAL)
SCHEMA(proxmox_guest, PROXMOX_GUEST_FIELDS);

/* "STORAGE:VMID/NAME", with the template's in between for a linked clone. */
static bool is_here(const struct manifest *m, const struct proxmox_storage_list *storages, const char *volume)
{
	const char *name = arena_printf(ctl_arena(), "%.*s", (int)strcspn(volume, ":"), volume);
	const struct proxmox_storage *storage = MAP_FIND(storages, name);
	const char *slash = strrchr(volume, '/');

	return storage && strcmp(storage->path, ".") == 0 && slash && manifest_file(m, slash + 1);
}

static void look_at_disk(struct manifest *m, const struct proxmox_storage_list *storages, const char *line,
                         const char *value)
{
	const char *named = strstr(value, "file=") ? strstr(value, "file=") : strstr(value, "volume=");
	const char *begin = named ? strchr(named, '=') + 1 : value;
	char *volume = mem_printf("%.*s", (int)strcspn(begin, ","), begin);

	if (!strstr(value, "media=cdrom") && !is_here(m, storages, volume))
		lack(&m->lacks, "%.*s, which is on %s", (int)strcspn(line, ":"), line, shown(volume, NULL));
	mem_free(volume);
}

/* Snapshots and pending changes follow in sections of their own. */
static void look_at_config(struct manifest *m, struct span text)
{
	LOCAL_ARENA(a);
	struct proxmox_guest copy;
	char *lines =
		arena_text(&a, FROM_JSON_TEXT(proxmox_guest, &a, text.p, text.len, &copy) ? copy.config : "");
	char *rest = NULL;
	regmatch_t match;
	regex_t disk;

	if (!*lines)
		lack(&m->lacks, "a configuration that can be read: the saved one is damaged");
	CHECK(regcomp(&disk, PROXMOX_DISK, REG_EXTENDED) == 0);
	for (char *line = strtok_r(lines, "\n", &rest); line && *line != '[';
	     line = strtok_r(NULL, "\n", &rest))
		if (regexec(&disk, line, 1, &match, 0) == 0)
			look_at_disk(m, &copy.storages, line, line + match.rm_eo);
	regfree(&disk);
}

/* A configuration can name programs that root runs, so it counts only if nobody else can have written it. */
static int read_config(const struct place *guest, const char *vmid, struct span *out)
{
	const int storage = dir_open(guest->fd, "../.."),
		  dir = storage < 0 ? storage : dir_open(storage, "guests");
	char *name = mem_printf("%s.json", vmid);
	int rc = dir == -EACCES ? dir : -ENOTDIR;
	struct stat st;

	if (dir >= 0 && fstat(dir, &st) == 0 && st.st_dev == guest->st.st_dev &&
	    faccessat(dir, "cluster", F_OK, AT_SYMLINK_NOFOLLOW) == 0)
		rc = st.st_uid == 0 && !(st.st_mode & 077) ? plain_read(dir, name, CONFIG_BYTES_MAX, out)
		                                           : -EPERM;
	else if (dir < 0 && dir != -ENOENT && dir != -ELOOP)
		rc = dir;
	mem_free(name);
	shut(dir);
	shut(storage);
	return rc;
}

bool lacks_of_proxmox(const struct place *guest, int run_dir, struct manifest *m)
{
	const char *vmid = strrchr(guest->dir, '/') + 1;
	struct span text = {0};
	int rc = vmid[strspn(vmid, "0123456789")] ? -ENOTDIR : read_config(guest, vmid, &text);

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
