#include "cli/output/screen_sys.h"

#include <limits.h>
#include <locale.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>
#include <wchar.h>

#define DOTS 3
#define LINE_BYTES 2048
#define KEYS_EVERY (50 * NSEC_MSEC)

struct screen screen_begin(bool terminal)
{
	struct winsize size;

	if (!terminal)
		return (struct screen){UINT_MAX, UINT_MAX};
	if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) < 0 || size.ws_row == 0 || size.ws_col == 0)
		size = (struct winsize){.ws_row = 24, .ws_col = 80};
	setlocale(LC_CTYPE, "C.UTF-8");
	fputs("\033[H\033[2J", stdout);
	return (struct screen){size.ws_col, size.ws_row - 1u}; /* the cursor has the last one */
}

/* Steps over a character, and returns its columns. */
static unsigned step(const char **text)
{
	wchar_t c;
	const size_t n = mbrtowc(&c, *text, strnlen(*text, MB_LEN_MAX), &(mbstate_t){0});
	const bool valid = n > 0 && n <= MB_LEN_MAX;

	*text += valid ? n : 1;
	return !valid ? 1 : wcwidth(c) < 0 ? 2 : (unsigned)wcwidth(c);
}

unsigned screen_width(const char *text)
{
	unsigned width = 0;

	while (*text)
		width += step(&text);
	return width;
}

/* The bytes that fit into so many columns. */
static int fitting(const char *text, unsigned columns)
{
	const char *end = text, *next = text;

	for (unsigned width = 0; *next && (width += step(&next)) <= columns;)
		end = next;
	return (int)(end - text);
}

const char *screen_cut(char *out, size_t size, const char *text, unsigned columns, bool keep_end)
{
	unsigned width = screen_width(text);

	if (width <= columns || columns <= DOTS) {
		snprintf(out, size, "%.*s", fitting(text, columns), text);
	} else if (keep_end) {
		while (width > columns - DOTS)
			width -= step(&text);
		snprintf(out, size, "...%s", text);
	} else {
		snprintf(out, size, "%.*s...", fitting(text, columns - DOTS), text);
	}
	return out;
}

void screen_line(struct screen *s, const char *text)
{
	char line[LINE_BYTES];

	if (s->lines == 0)
		return;
	s->lines--;
	puts(screen_cut(line, sizeof(line), text, s->columns, false));
}

void screen_words(struct screen *s, const char *text)
{
	for (; *text && s->lines > 0; s->lines--) {
		int n = fitting(text, s->columns);
		const char *space = text[n] ? memrchr(text, ' ', (size_t)n + 1) : NULL;

		n = space ? (int)(space - text) : n;
		printf("%.*s\n", n, text);
		text += n + (space != NULL);
	}
}

static bool q_typed(void)
{
	char keys[64];
	const bool ready = poll(&(struct pollfd){STDIN_FILENO, POLLIN, 0}, 1, 0) > 0;
	const ssize_t n = ready ? read(STDIN_FILENO, keys, sizeof(keys)) : 0;

	return n > 0 && memchr(keys, 'q', (size_t)n);
}

static bool signal_waits(void)
{
	sigset_t pending;

	sigemptyset(&pending);
	return sigpending(&pending) == 0 && !sigisemptyset(&pending);
}

bool screen_pause(struct ask *a, nsec_t time)
{
	const pid_t foreground = tcgetpgrp(STDIN_FILENO);
	struct termios usual, keys;
	sigset_t all, before;
	bool quit = false;

	if ((foreground > 0 && foreground != getpgrp()) || tcgetattr(STDIN_FILENO, &usual) < 0) {
		ask_pause(a, time);
		return false;
	}
	sigfillset(&all);
	pthread_sigmask(SIG_BLOCK, &all, &before);
	keys = usual;
	keys.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
	keys.c_cc[VMIN] = keys.c_cc[VTIME] = 0;
	tcsetattr(STDIN_FILENO, TCSANOW, &keys);
	do
		ask_pause(a, KEYS_EVERY);
	while (!(quit = q_typed()) && !signal_waits() && (time -= KEYS_EVERY) > 0);
	tcsetattr(STDIN_FILENO, TCSANOW, &usual);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	return quit;
}
