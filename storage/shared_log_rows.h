/* The constants of the layout in shared_log.h. Folder-private. */
#ifndef FLOTILLA_STORAGE_SHARED_LOG_ROWS_H
#define FLOTILLA_STORAGE_SHARED_LOG_ROWS_H

#define SHARED_LOG_ROWS_BEGIN "j"
#define SHARED_LOG_ROWS_END "k"
#define SHARED_LOG_MARKERS_BEGIN "p\xff"
#define SHARED_LOG_MARKERS_END "q"
#define SHARED_LOG_VERSION 2U

#endif
