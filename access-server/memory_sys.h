/* Keeps the memory of the whole process below the limit in its configuration (P8). */
#pragma once

#include "common/config/config.h"

/* Divides c->memory. From then on the heap's free memory goes back to the kernel when the process is near
 * its limit. To be called before other threads start. */
void memory_divide(const struct config *c);
