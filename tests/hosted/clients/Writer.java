// SPDX-License-Identifier: Apache-2.0
// A Jedis client. clients.py describes the interface. The arguments are PREFIX SERVICE SENTINEL...
import java.util.Arrays;
import java.util.stream.Collectors;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.Jedis;
import redis.clients.jedis.JedisSentinelPool;
import redis.clients.jedis.exceptions.JedisException;

public class Writer {
    public static void main(String[] args) throws InterruptedException {
        var sentinels =
                Arrays.stream(args).skip(2).map(HostAndPort::from).collect(Collectors.toSet());
        var pool = new JedisSentinelPool(args[1], sentinels,
                DefaultJedisClientConfig.builder().user("shop").password("PASSWORD").build(),
                DefaultJedisClientConfig.builder().build());

        var jar = Jedis.class.getProtectionDomain().getCodeSource().getLocation();
        System.out.println(jar.getPath().replaceAll(".*-|.jar$", ""));
        for (int number = 0;; number++) {
            try (Jedis client = pool.getResource()) {
                client.set(args[0] + ":" + number, Integer.toString(number));
                System.out.println(number);
            } catch (JedisException error) {
                System.err.println(error);
            }
            Thread.sleep(50);
        }
    }
}
