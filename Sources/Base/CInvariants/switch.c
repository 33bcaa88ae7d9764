#include "CInvariants.h"

#include <stdlib.h>

bool roost_invariants_switch;

void roost_begin_checking_invariants(void) { roost_invariants_switch = true; }

// The name does not begin with ROOST_, because a server takes those variables for settings.
__attribute__((constructor)) static void read_environment(void) {
    const char *value = getenv("CHECK_ROOST_INVARIANTS");
    roost_invariants_switch = value && value[0] == '1';
}
