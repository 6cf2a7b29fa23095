/* Removes what the command has made for itself, or was told to delete for good, past the trash. */
#pragma once

/* As unlinkat(2). Another user's file still goes to the trash, unless root calls. */
int discard_at(int dir, const char *name, int flags);
