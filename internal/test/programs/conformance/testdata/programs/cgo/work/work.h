#include <stdint.h>

typedef unsigned char byte;
typedef struct session session; // incomplete for Go

// A job is too large for Go to pass in registers.
typedef struct {
	long padding[5];
	byte *at;
} job;

extern int factor;

void configure(int f);
int scale(int n);

session *open_session(int id);
int id_of(session *s);

int read_by_kernel(byte *p);
int read_by_thread(byte *p);
int read_number(uintptr_t p);
int read_job(job j);

void set(byte *p);
void set_number(uintptr_t p);
void set_job(job j);
void set_behind(job *j);
void set_after_callback(byte *p, uintptr_t callback);

void keep(byte *p);
void keep_job(job *j);
int read_kept(void);
void set_kept(void);

void call_back_later(uintptr_t callback);
