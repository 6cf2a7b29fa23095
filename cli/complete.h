/* distcloud --complete WORD...: what the last word may become, for the shell (distcloud.bash). Commands and
 * options come from the table, and the kinds of their values from each command's help. Nothing is asked. */
#pragma once

/* Prints "files", "directories" or "words", and then the words that may stand there, a line each. The shell
 * chooses among them. `words` ends with NULL. */
void complete_print(char *const *words);
