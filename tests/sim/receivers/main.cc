// `ops/dev bench receivers [SEEDS [FIRST]]`: see receiver_sim.h. A single seed is traced.
#include <absl/strings/numbers.h>

#include <iostream>

#include "tests/sim/receivers/receiver_sim.h"

int main(int argc, char** argv) {
  uint64_t seeds = 200;
  uint64_t first = 1;
  if (argc > 3 || (argc > 1 && !absl::SimpleAtoi(argv[1], &seeds)) ||
      (argc > 2 && !absl::SimpleAtoi(argv[2], &first)) || seeds == 0) {
    std::cerr << "usage: ops/dev bench receivers [SEEDS [FIRST]]\n"
                 "The default is 200 seeds from 1. With one seed, each deferral is printed.\n";
    return 2;
  }
  if (seeds == 1) holdfast::raft_test::RunReceivers(first, /*trace=*/true);
  std::cout << holdfast::raft_test::SummarizeReceivers(first, seeds).text;
  return 0;
}
