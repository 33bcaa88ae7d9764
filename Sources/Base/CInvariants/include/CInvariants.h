// The switch of the module Invariants. It is a C variable because reading one takes a single
// instruction, while Swift checks at each read whether a global has been initialised.
#pragma once
#include <stdbool.h>

extern __attribute__((visibility("hidden"))) bool roost_invariants_switch;

static inline bool roost_checks_invariants(void) { return roost_invariants_switch; }

void roost_begin_checking_invariants(void);
