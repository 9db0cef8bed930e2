#pragma once

#include "node/common/new_file.h"
