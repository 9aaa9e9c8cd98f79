# SPDX-License-Identifier: Apache-2.0
subdir('data')
subdir('gateway')
subdir('net')
subdir('resp')
subdir('script')
subdir('server')
subdir('store')
