/* The disks, UEFI variables and TPM state in a definition that `virsh dumpxml` has saved in a guest's
 * directory. This reads what libvirt writes, and is no parser of XML: what it does not understand names
 * nothing. */
#include "cli/base/files.h"
#include "cli/mount/calls.h"
#include "cli/mount/guest_disks.h"
#include "cli/mount/path.h"
#include "common/base/mem.h"

#include <ctype.h>
#include <dirent.h>
#include <stdlib.h>

#define DEFINITION_BYTES_MAX (1u << 20)
#define DEFINITIONS_MAX 8
#define DISKS_MAX 256u /* in one definition */
#define TPM_STATE_FILE "tpm2-00.permall" /* what swtpm keeps in a directory */

/* --- XML --- */

static const char *unescaped(const char *text, size_t len)
{
	static const char *const entities[] = {"&amp;", "&lt;", "&gt;", "&apos;", "&quot;"};
	char *out = arena_alloc(ctl_arena(), len + 1), *to = out;

	for (const char *at = text; at < text + len; to++) {
		size_t step = 1;

		*to = *at;
		for (unsigned i = 0; i < ARRAY_LEN(entities); i++)
			if (strncmp(at, entities[i], strlen(entities[i])) == 0) {
				*to = "&<>'\""[i];
				step = strlen(entities[i]);
			}
		at += step;
	}
	return out;
}

/* Of the tag that begins at `tag`; "" if it has none. `name` ends with its equals sign. */
static const char *attribute(const char *tag, const char *name)
{
	for (const char *at = tag; *at && *at != '>'; at++)
		if (isspace((unsigned char)*at) && strncmp(at + 1, name, strlen(name)) == 0) {
			const char *quote = at + 1 + strlen(name);
			const char *end = *quote == '\'' || *quote == '"' ? strchr(quote + 1, *quote) : NULL;

			return end ? unescaped(quote + 1, (size_t)(end - quote - 1)) : "";
		}
	return "";
}

/* Where the first tag of that name begins, or NULL. `xml` may be NULL. */
static const char *find_tag(const char *xml, const char *name)
{
	const size_t len = strlen(name);

	for (const char *at = xml; at && (at = strchr(at, '<')); at++)
		if (strncmp(at + 1, name, len) == 0 && at[1 + len] && strchr(" \t\r\n/>", at[1 + len]))
			return at;
	return NULL;
}

/* A copy of the first element of that name, up to its end tag; NULL if there is none, or it does not end. */
static const char *element(const char *xml, const char *name)
{
	const char *tag = find_tag(xml, name), *end = tag ? strchr(tag, '>') : NULL;

	if (end && end[-1] != '/')
		end = strstr(end, arena_printf(ctl_arena(), "</%s>", name));
	return end ? arena_printf(ctl_arena(), "%.*s", (int)(end - tag), tag) : NULL;
}

static const char *element_text(const char *tag)
{
	const char *text = tag ? strchr(tag, '>') : NULL;

	return text ? unescaped(text + 1, strcspn(text + 1, "<")) : "";
}

static bool has_value(const char *tag, const char *name, const char *value)
{
	return tag && strcmp(attribute(tag, name), value) == 0;
}

/* --- the parts that a definition names --- */

struct guest_directory {
	const char *path, *name, *mount;
	struct text_list files;
};

struct named_part {
	struct guest_part part;
	const char *file; /* the path of its file; for a volume, as if its pool were the guest's directory */
	bool has_path; /* on its host, rather than on a server or in a pool */
	bool in_other_pool; /* than one with the directory's name; only libvirt knows where that is */
};
DEFINE_LIST(named_part_list, struct named_part);

static struct named_part at_path(const char *path)
{
	if (path[0] == '/')
		path = arena_take_text(ctl_arena(), ctl_absolute_path(path));
	return (struct named_part){.part = {.source = path, .is_on_datastore = ctl_is_on_mount(path)},
	                           .file = path,
	                           .has_path = true};
}

/* What a <source> names: a file, a device, an export of NBD, another server's image or a volume. */
static struct named_part at_source(const struct guest_directory *dir, const char *source)
{
	static const char *const paths[] = {"file=", "dev=", "dir=", "path="};
	const char *name = attribute(source, "name="), *volume = attribute(source, "volume=");
	const char *pool = attribute(source, "pool=");
	struct arena *a = ctl_arena();

	if (strncmp(name, "raw:/", 5) == 0 || strncmp(name, "qcow2:/", 7) == 0)
		return at_path(arena_printf(a, "%s%s", dir->mount, strchr(name, '/')));
	for (unsigned i = 0; i < ARRAY_LEN(paths); i++)
		if (*attribute(source, paths[i]))
			return at_path(attribute(source, paths[i]));
	if (*volume)
		return (struct named_part){.part.source = arena_printf(a, "%s/%s", pool, volume),
		                           .in_other_pool = strcmp(pool, dir->name) != 0,
		                           .file = arena_printf(a, "/%s/%s", dir->name, volume)};
	if (*name)
		return (struct named_part){
			.part.source = arena_printf(a, "%s:%s", attribute(source, "protocol="), name),
			.file = arena_printf(a, "/%s", name)};
	return at_path("");
}

static void add_part(struct named_part_list *parts, enum guest_part_kind kind, struct named_part one)
{
	one.part.kind = kind;
	LIST_APPEND(ctl_arena(), parts, arena_dup(ctl_arena(), &one, sizeof(one)));
}

/* Those that the guest can write. A disk's first <source> is its own, and later ones are of backing files. */
static void add_disks(const struct guest_directory *dir, const char *at, struct named_part_list *parts)
{
	const char *disk;

	for (unsigned n = 0; n < DISKS_MAX && (disk = element(at, "disk")); n++) {
		const char *source = find_tag(disk, "source"), *target = find_tag(disk, "target");
		struct named_part one;

		at = find_tag(at, "disk") + strlen(disk);
		if (!source || find_tag(disk, "readonly") || has_value(disk, "device=", "cdrom"))
			continue;
		one = at_source(dir, source);
		if (!*one.part.source && target && /* it has only an address */
		    (has_value(disk, "type=", "nvme") || has_value(disk, "type=", "network")))
			one.part.source = attribute(target, "dev=");
		if (*one.part.source)
			add_part(parts, GUEST_PART_DISK, one);
	}
}

/* Firmware in flash has variables even without <nvram>, whose file libvirt then makes at the first start. Since
 * libvirt 12.1, firmware in ROM can keep them in a <varstore>. */
static void add_uefi_variables(const struct guest_directory *dir, const char *os, struct named_part_list *parts)
{
	const char *nvram = element(os, "nvram"), *source = find_tag(nvram, "source");
	const char *loader = find_tag(os, "loader"), *varstore = find_tag(os, "varstore");
	const bool is_flash = has_value(loader, "type=", "pflash") ||
	                      (has_value(os, "firmware=", "efi") && !has_value(loader, "type=", "rom"));

	if (varstore)
		add_part(parts, GUEST_PART_UEFI_VARIABLES, at_source(dir, varstore));
	else if (nvram || (is_flash && !has_value(loader, "stateless=", "yes")))
		add_part(parts, GUEST_PART_UEFI_VARIABLES,
		         source ? at_source(dir, source) : at_path(element_text(nvram)));
}

/* Only an emulator's <source> is its state. That of an external TPM is a socket. */
static void add_tpm_state(const struct guest_directory *dir, const char *tpm, struct named_part_list *parts)
{
	const char *source =
		has_value(find_tag(tpm, "backend"), "type=", "emulator") ? find_tag(tpm, "source") : NULL;
	struct named_part one = source ? at_source(dir, source) : at_path("");

	if (has_value(source, "type=", "dir"))
		one.file = arena_printf(ctl_arena(), "%s/" TPM_STATE_FILE, one.file);
	if (tpm)
		add_part(parts, GUEST_PART_TPM_STATE, one);
}

/* --- which of them are in the guest's directory --- */

/* A host may have several mounts of one datastore. */
static bool is_in(const char *dir, const char *path)
{
	struct arena *a = ctl_arena();

	return strcmp(arena_take_text(a, ctl_datastore_path(dir)),
	              arena_take_text(a, ctl_datastore_path(arena_printf(a, "%s/..", path)))) == 0;
}

/* The path ends with the directory's name and with that of a file in it. */
static bool seems_in(const struct guest_directory *dir, const char *path)
{
	const char *slash = strrchr(path, '/');
	const char *ending = arena_printf(ctl_arena(), "/%s%s", dir->name, slash ? slash : "");

	return slash && texts_have(&dir->files, slash + 1) && strlen(path) >= strlen(ending) &&
	       strcmp(path + strlen(path) - strlen(ending), ending) == 0;
}

/* A definition without any path on this machine's mounts may be of a host that reaches the datastore by another
 * path, so only names can be compared then. One without a part in `dir` is another guest's, as in a copy that
 * was restored elsewhere, unless it has the directory's name and nothing on the datastore. */
static struct guest_part_list named_elsewhere(const struct guest_directory *dir, const char *xml)
{
	const char *devices = find_tag(xml, "devices");
	struct named_part_list parts = {0};
	struct guest_part_list elsewhere = {0};
	bool uses_mount = false, is_own;

	add_disks(dir, devices, &parts);
	add_uefi_variables(dir, element(xml, "os"), &parts);
	add_tpm_state(dir, element(devices, "tpm"), &parts);
	FOR_EACH_IN(one, &parts)
		uses_mount |= one->part.is_on_datastore;
	is_own = !uses_mount && strcmp(element_text(element(xml, "name")), dir->name) == 0;
	FOR_EACH_IN(one, &parts) {
		const bool is_here = one->part.is_on_datastore
		                             ? is_in(dir->path, one->file)
		                             : !(uses_mount && one->has_path) && seems_in(dir, one->file);

		is_own |= is_here;
		one->part.may_be_here = is_here;
		if (!is_here || one->in_other_pool)
			LIST_APPEND(ctl_arena(), &elsewhere, &one->part);
	}
	return is_own ? elsewhere : (struct guest_part_list){0};
}

static int is_regular(const struct dirent *e)
{
	return e->d_type == DT_REG;
}

static struct text_list regular_files(int fd)
{
	struct dirent **entries = NULL;
	const int n = scandirat(fd, ".", &entries, is_regular, alphasort);
	struct text_list names = {0};

	for (int i = 0; i < n; i++) {
		LIST_APPEND(ctl_arena(), &names, arena_text(ctl_arena(), entries[i]->d_name));
		free(entries[i]);
	}
	free(entries);
	return names;
}

struct guest_part_list libvirt_parts_elsewhere(int fd, const char *path)
{
	char *mount = ctl_mount_of(path);
	const struct guest_directory dir = {path, strrchr(path, '/') + 1, mount, regular_files(fd)};
	struct guest_part_list parts = {0};
	unsigned definitions = 0;

	FOR_EACH_IN(name, &dir.files) {
		const char *ending = strrchr(name, '.');
		struct span xml = {0};

		if (mount && ending && strcmp(ending, ".xml") == 0 && definitions++ < DEFINITIONS_MAX &&
		    parts.n == 0 && !call_has_silent_writer(fd, name) &&
		    plain_read(fd, name, DEFINITION_BYTES_MAX, &xml) == 0)
			parts = named_elsewhere(
				&dir, arena_printf(ctl_arena(), "%.*s", (int)xml.len, (const char *)xml.p));
		span_free(&xml);
	}
	mem_free(mount);
	return parts;
}

struct text_list libvirt_disks_elsewhere(int fd, const char *dir)
{
	const struct guest_part_list parts = libvirt_parts_elsewhere(fd, dir);
	struct text_list disks = {0};

	FOR_EACH_IN(part, &parts)
		if (part->kind == GUEST_PART_DISK && part->is_on_datastore)
			LIST_APPEND(ctl_arena(), &disks, part->source);
	return disks;
}
