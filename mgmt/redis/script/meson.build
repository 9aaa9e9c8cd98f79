# SPDX-License-Identifier: Apache-2.0
redis_sources += files('api.c', 'cache.c', 'convert.c', 'globals.c', 'interpreter.c', 'preloaded.c',
  'runtime.c', 'script.c')
foreach name : ['acquire', 'release', 'renew', 'renew_or_acquire', 'release_or_missing',
    'renew_seconds', 'extend', 'add', 'increment', 'increment_present', 'hit_fixed', 'hit_chosen',
    'hits_so_far', 'consume', 'window_enter', 'window_peek', 'allow', 'allow_at_most']
  redis_sources += custom_target(input: 'preloaded' / name + '.lua', output: name + '_lua.c',
    command: [embed, name + '_lua', '@OUTPUT@', '@INPUT@'])
endforeach
