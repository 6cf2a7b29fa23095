/* nbd uri, nbd xml and nbd migrate: what a hypervisor needs to reach an image by NBD. They ask the access
 * server of this machine through its socket, with the caller's own rights. */
#include "cli/commands/commands.h"

#include "cli/host/nbd.h"
#include "cli/host/system.h"
#include "cli/mount/calls.h"
#include "common/base/mem.h"

#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define RECONNECT_SECONDS 120
#define LIBVIRT_RECONNECTS 9002 /* from this version on */
#define HOOKS "/etc/libvirt/hooks/qemu.d"

static const struct command_option option_format = {.name = "format", .has_value = true};
static const struct command_option option_read_only = {.name = "read-only"};
static const struct command_option option_target = {.name = "target", .has_value = true};
static const struct command_option option_to = {.name = "to", .has_value = true};

static const char *check(const struct ctl *c)
{
	const char *format = ctl_value(c, &option_format), *target = ctl_value(c, &option_target);
	const char *host = ctl_value(c, &option_to);

	if (format && strcmp(format, "raw") != 0 && strcmp(format, "qcow2") != 0)
		return "--format is raw or qcow2";
	if (target && (strncmp(target, "vd", 2) != 0 || !target[2] ||
	               target[strspn(target, "abcdefghijklmnopqrstuvwxyz")]))
		return "--target is the name of a virtio disk, such as vdb";
	if (host && (!*host || strlen(host) > NBD_HOST_MAX))
		return "--to is a host name, the id of an access server, or here";
	return NULL;
}

/* --- uri and xml --- */

#define NBD_DISK_FIELDS(X) \
	X(TEXT, uri) X(PATH, socket) X(PATH, export) X(TEXT, format) X(FLAG, read_only) \
	X(NUMBER, reconnect_delay) X(TEXT, xml, OPTIONAL, DOC("only of nbd xml"))
SCHEMA(nbd_disk, NBD_DISK_FIELDS);

static const char *format_of(const struct nbd_image *image)
{
	return nbd_export_of(image->export).qcow2 ? "qcow2" : "raw";
}

/* A disk that can be written is not opened. */
static bool is_snapshot(const char *path)
{
	struct stat st;
	const bool may_be = stat(path, &st) == 0 && S_ISREG(st.st_mode) && !(st.st_mode & 0222);
	const int fd = may_be ? open(path, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC) : -1;
	const bool is = fd >= 0 && call_is_snapshot(fd);

	shut(fd);
	return is;
}

/* Without a mount only its place tells a snapshot. */
static bool lies_in_snapshots(const char *path)
{
	const char *all = strstr(path, "/.snapshots/");
	const char *file = all ? strchr(strchr(all + 1, '/') + 1, '/') : NULL;

	return file && !strchr(file + 1, '/');
}

static bool suits_its_mode(const char *given, const struct nbd_image *image)
{
	const char *path = nbd_export_of(image->export).path, *dot = strrchr(path, '.');

	if (nbd_export_of(image->export).read_only)
		return true;
	if (image->ino ? is_snapshot(given) : lies_in_snapshots(path))
		return fail("%s is a snapshot, which cannot be written; add --read-only, or use "
		            "distcloud clone", ctl_shown(given));
	if (dot && strcmp(dot, ".rollback") == 0)
		return fail("%s is amid a rollback; repeat distcloud snapshot rollback first, or rename "
		            "the file if it only has such a name", ctl_shown(given));
	return true;
}

/* Calls print() with the image's own socket. */
static enum ctl_exit with_socket(struct ctl *c, const char *given,
                                 enum ctl_exit (*print)(const struct ctl *c, const struct nbd_image *image,
                                                        const char *socket))
{
	const char *format = ctl_value(c, &option_format), *dot = strrchr(given, '.');
	enum ctl_exit code = CTL_FAILED;
	struct nbd_image image;
	char *socket;

	if (!nbd_image_find(c, given, format ? format : "raw", ctl_has(c, &option_read_only), &image))
		return CTL_FAILED;
	socket = suits_its_mode(given, &image) ? nbd_image_ask(c, &image, NBD_OPT_SOCKET, "") : NULL;
	if (socket && !format && dot && strcmp(dot, ".qcow2") == 0)
		ctl_warn("%s is exported as a raw disk; if it is qcow2, add --format qcow2", ctl_shown(given));
	if (socket)
		code = print(c, &image, socket);
	mem_free(socket);
	nbd_image_free(&image);
	return code;
}

/* Without `xml` it prints the URI. */
static enum ctl_exit print_disk(const struct ctl *c, const struct nbd_image *image, const char *socket,
                                const char *xml)
{
	const struct nbd_disk disk = {.uri = arena_take_text(ctl_arena(), nbd_image_uri(image, socket)),
	                              .socket = socket, .export = image->export, .format = format_of(image),
	                              .read_only = nbd_export_of(image->export).read_only,
	                              .reconnect_delay = RECONNECT_SECONDS, .xml = xml};

	if (c->json)
		return PRINT_JSON(nbd_disk, &disk);
	puts(xml ? xml : disk.uri);
	return CTL_OK;
}

static enum ctl_exit print_uri(const struct ctl *c, const struct nbd_image *image, const char *socket)
{
	const struct nbd_export e = nbd_export_of(image->export);

	if (!c->json)
		ctl_warn("a client with only this URI does not reconnect, and fails when the access "
		         "server is replaced; give QEMU file.reconnect-delay=%d, or use distcloud nbd xml",
		         RECONNECT_SECONDS);
	if (!c->json && e.qcow2 && !e.read_only)
		ctl_warn("run qemu-img resize and check on the mount, not on this URI: they take its "
		         "size for the file's, so they are slow, and preallocation damages the image");
	return print_disk(c, image, socket, NULL);
}

/* NULL: XML cannot have this text. */
static char *attribute(const char *text)
{
	char *out = arena_alloc(ctl_arena(), 6 * strlen(text) + 1), *at = out;
	bool fits = strcmp(arena_utf8(ctl_arena(), text), text) == 0;

	for (const char *p = text; *p; p++) {
		fits &= (uint8_t)*p >= ' ';
		at += snprintf(at, 7, strchr("<>&'\"", *p) ? "&#%d;" : "%c", *p);
	}
	return fits ? out : NULL;
}

static bool hook_is_installed(void)
{
	glob_t found;
	const bool is = glob(HOOKS "/" "*distcloud*", 0, NULL, &found) == 0;

	if (is)
		globfree(&found);
	return is;
}

static void warn_of_libvirt(void)
{
	const unsigned version =
		nbd_client_version((const char *const[]){"libvirtd", "virtqemud", "virsh", NULL});
	char hook[PATH_MAX];

	if (version && version < LIBVIRT_RECONNECTS)
		ctl_warn("libvirt %u.%u ignores the reconnect delay, so the guest gets I/O errors "
		         "when the access server is replaced; use libvirt 9.2 or later, or the mount",
		         version / 1000, version % 1000);
	if (!hook_is_installed() && ctl_beside_program(hook, sizeof(hook), "distcloud-libvirt-hook") == 0)
		ctl_warn("without its hook the guest neither migrates nor starts after a reboot; "
		         "copy %s to " HOOKS "/distcloud, and restart libvirt", ctl_shown(hook));
}

static enum ctl_exit print_xml(const struct ctl *c, const struct nbd_image *image, const char *socket)
{
	const char *target = ctl_value(c, &option_target);
	char *name = attribute(image->export), *path = attribute(socket), *xml = NULL;
	enum ctl_exit code = CTL_FAILED;

	if (name && path) {
		xml = mem_printf("<disk type='network' device='disk'>\n"
		                 "  <driver name='qemu' type='%s' cache='none' discard='unmap'/>\n"
		                 "  <source protocol='nbd' name='%s'>\n"
		                 "    <host transport='unix' socket='%s'/>\n"
		                 "    <reconnect delay='%d'/>\n"
		                 "  </source>\n"
		                 "  <backingStore/>\n"
		                 "  <target dev='%s' bus='virtio'/>\n"
		                 "%s</disk>",
		                 format_of(image), name, path, RECONNECT_SECONDS, target ? target : "vda",
		                 nbd_export_of(image->export).read_only ? "  <readonly/>\n" : "");
		warn_of_libvirt();
		code = print_disk(c, image, socket, xml);
	} else {
		fail("%s has a control character or is not UTF-8, which XML cannot hold: rename it",
		     ctl_shown(name ? socket : nbd_export_of(image->export).path));
	}
	mem_free(xml);
	return code;
}

static enum ctl_exit run_uri(struct ctl *c, const char *given)
{
	return with_socket(c, given, print_uri);
}

static enum ctl_exit run_xml(struct ctl *c, const char *given)
{
	return with_socket(c, given, print_xml);
}

/* --- migrate --- */

#define MIGRATING_IMAGE_FIELDS(X) X(PATH, path) X(FLAG, announced)
SCHEMA(migrating_image, MIGRATING_IMAGE_FIELDS);
#define NBD_MIGRATION_FIELDS(X) X(TEXT, to) X(LIST(migrating_image), images)
SCHEMA(nbd_migration, NBD_MIGRATION_FIELDS);

static bool announce(const struct ctl *c, const char *given, const char *host, struct nbd_migration *result)
{
	struct nbd_image image;
	char *answer;

	if (!nbd_image_find(c, given, "raw", false, &image))
		return false;
	answer = nbd_image_ask(c, &image, NBD_OPT_ANNOUNCE, strcmp(host, "here") == 0 ? "" : host);
	nbd_image_free(&image);
	if (!answer)
		return false;
	LIST_NEW(ctl_arena(), &result->images, .path = given, .announced = answer[0]);
	if (!c->json && answer[0])
		printf("%s: within 5 minutes, one more writer may open it %s%s\n", ctl_shown(given),
		       strcmp(host, "here") == 0 ? "" : "on ", ctl_shown(host));
	else if (!c->json)
		printf("%s: nobody writes it by NBD, so there is nothing to announce\n", ctl_shown(given));
	mem_free(answer);
	return true;
}

static enum ctl_exit run_migrate(struct ctl *c, const char *first UNUSED)
{
	const char *host = ctl_has(c, &option_to) ? ctl_value(c, &option_to) : "here";
	struct nbd_migration result = {.to = host};

	for (char **given = c->arguments; *given; given++)
		if (!announce(c, *given, host, &result))
			return CTL_FAILED;
	return c->json ? PRINT_JSON(nbd_migration, &result) : CTL_OK;
}

const struct command command_nbd_uri = {
	.words = "nbd uri",
	.effect = COMMAND_READS,
	.operands = "PATH",
	.summary = "the URI of an image, for QEMU and libnbd's tools",
	.help = "usage: distcloud nbd uri [--format raw|qcow2] [--read-only] PATH\n\n"
	        "Has this machine's access server make a socket that opens only this image, and prints its\n"
	        "URI. The socket lasts until the machine restarts. The format is raw unless it is named; a\n"
	        "qcow2 file grows as it is written. An export has one writer; --read-only takes no lock.\n"
	        "Run qemu-img resize on the mount, not on this URI.\n",
	.arguments_min = 1,
	.arguments_max = 1,
	.options = OPTIONS(&option_format, &option_read_only),
	.flags = COMMAND_LOCAL,
	.check = check,
	.results = RESULT(nbd_disk),
	.run = run_uri,
};

const struct command command_nbd_xml = {
	.words = "nbd xml",
	.effect = COMMAND_READS,
	.operands = "PATH",
	.summary = "the same as a disk for libvirt",
	.help = "usage: distcloud nbd xml [--format raw|qcow2] [--read-only] [--target DEVICE] PATH\n\n"
	        "Prints the <disk> element for an image, with a socket of its own and a reconnect delay. The\n"
	        "device is vda unless it is named. A qcow2 image must have no backing file. See\n"
	        "how-to/use-nbd.md for libvirt's hook.\n",
	.arguments_min = 1,
	.arguments_max = 1,
	.options = OPTIONS(&option_format, &option_read_only, &option_target),
	.flags = COMMAND_LOCAL,
	.check = check,
	.results = RESULT(nbd_disk),
	.run = run_xml,
};

const struct command command_nbd_migrate = {
	.words = "nbd migrate",
	.effect = COMMAND_CHANGES,
	.operands = "PATH...",
	.summary = "announce a guest's live migration",
	.help = "usage: distcloud nbd migrate [--to HOST] PATH...\n\n"
	        "Lets one more writer open each image by NBD, on HOST and within 5 minutes. Its first write\n"
	        "fences the present writer. HOST is a host name, the id of an access server, or here, which\n"
	        "is the default. libvirt's hook runs this by itself.\n",
	.arguments_min = 1,
	.arguments_max = ARGUMENTS_ANY,
	.options = OPTIONS(&option_to),
	.flags = COMMAND_LOCAL,
	.check = check,
	.results = RESULT(nbd_migration),
	.run = run_migrate,
};
