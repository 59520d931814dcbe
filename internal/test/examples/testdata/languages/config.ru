require_relative 'weir'

use Weir
run ->(_env) { [200, { 'content-type' => 'text/plain' }, ['hello']] }
