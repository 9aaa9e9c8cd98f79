/* SPDX-License-Identifier: Apache-2.0 */
/* Connects the load generators to Redis and memcached. */
#ifndef CAIRN_PERF_PACED_STREAM_H
#define CAIRN_PERF_PACED_STREAM_H

/* Returns a blocking socket to [ADDRESS:]PORT or /SOCKET, or ends the program. */
int stream_connect(const char *where);

#endif
