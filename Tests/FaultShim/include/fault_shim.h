#ifndef REDLOCK_FAULT_SHIM_H
#define REDLOCK_FAULT_SHIM_H

/* Prints how often each fault was made, to standard output. It runs when the process exits. */
void redlock_fault_shim_report(void);

#endif
