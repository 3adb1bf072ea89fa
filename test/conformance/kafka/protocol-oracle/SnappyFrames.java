import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import org.xerial.snappy.Snappy;
import org.xerial.snappy.SnappyOutputStream;

/** Compresses a file with snappy-java. Arguments: the file, and block sizes, of which 0 means one raw block. It writes FILE.SIZE for each. */
public class SnappyFrames {
    public static void main(String[] args) throws Exception {
        byte[] content = Files.readAllBytes(Path.of(args[0]));
        for (int index = 1; index < args.length; index++) {
            int blockBytes = Integer.parseInt(args[index]);
            try (OutputStream file = Files.newOutputStream(Path.of(args[0] + "." + blockBytes))) {
                if (blockBytes == 0) file.write(Snappy.compress(content));
                else try (OutputStream framed = new SnappyOutputStream(file, blockBytes)) { framed.write(content); }
            }
        }
    }
}
